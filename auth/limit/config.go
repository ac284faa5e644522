package limit

// Config sets a client's rate and concurrency limits. 0 means no limit.
type Config struct {
	// RequestsPerSecond is the sustained request rate. Denied requests count too. Default 50.
	RequestsPerSecond float64 `yaml:"requestsPerSecond"`

	// Burst is the number of requests allowed in a burst. Default 100.
	Burst int `yaml:"burst"`

	// MaxInFlight is the maximum number of concurrent requests, excluding streams. Default 40.
	MaxInFlight int `yaml:"maxInFlight"`

	// MaxWatches is the maximum number of open watches and log streams. Default 200.
	MaxWatches int `yaml:"maxWatches"`

	// MaxUpgrades is the maximum number of open exec, attach, port-forward and other upgraded
	// connections. Default 10.
	MaxUpgrades int `yaml:"maxUpgrades"`
}

// DefaultConfig returns the limits that apply where neither a client nor defaultLimits sets one.
func DefaultConfig() Config {
	return Config{RequestsPerSecond: 50, Burst: 100, MaxInFlight: 40, MaxWatches: 200, MaxUpgrades: 10}
}
