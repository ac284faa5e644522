// Package config loads and validates the [Configuration] of a kuberelay process: the clusters that
// it proxies, its listeners, and the clients that may use them.
//
// There are three ways to obtain a Configuration for package daemon:
//
//   - [Load] reads the YAML file of kuberelay serve, and [Parse] takes its contents. Both reject
//     unknown fields, and report all [Problems] at once, with line numbers.
//   - [ProxyFlags] builds one from the command line of kuberelay proxy.
//   - A program can build one from [DefaultCluster] and [DefaultListener], which fill in the defaults.
//
// A Configuration is plain data. Many of its sections are the Config types of other packages, such
// as health and balancer, which document and validate their own settings.
package config
