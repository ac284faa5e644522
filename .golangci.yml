# Run by make lint, as a Go tool of the module hack.
version: "2"

run:
  timeout: 30m

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bodyclose
    - copyloopvar
    - durationcheck
    - errorlint
    - gocritic
    - godot
    - gosec
    - misspell
    - modernize
    - nilerr
    - noctx
    - nolintlint
    - promlinter
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    errorlint:
      # A reader's io.EOF is never wrapped, and is compared on hot paths.
      comparison: false
    errcheck:
      exclude-functions:
        # Where a connection, body or file that was only read is given up,
        # there is nothing to do about the error.
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*os.File).Close
        - (*os.Root).Close
        - (*net/http.Response).Body.Close
        # A client that is gone needs no answer.
        - (net/http.ResponseWriter).Write
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    gosec:
      excludes:
        - G104 # Unhandled errors are errcheck's subject, which knows the exceptions above.
        - G115 # Sizes and counts are bounded where they are read.
        - G204 # Exec plugins are what a kubeconfig names.
        - G304 # So are files.
        - G404 # Jitter, and the choice between two upstreams, are no secrets.
    usestdlibvars:
      http-status-code: false # 404 and 503 are the better names.
    staticcheck:
      checks:
        - all
        - -ST1000 # Package comments are revive's and test/architecture's.
        - -ST1003 # Names too.
        - -ST1016
        - -ST1020
        - -ST1021
        - -ST1022
        - -QF1008 # Naming the embedded field can be the clearer way.
    revive:
      rules:
        - name: exported
          arguments: [disableChecksOnConstants] # A group of constants has one comment.
        - name: package-comments
        - name: context-as-argument
        - name: error-strings
        - name: receiver-naming
        - name: unexported-return
    godot:
      scope: toplevel
  exclusions:
    rules:
      - path: _test\.go
        linters:
          - usestdlibvars # Methods in tables of requests are their bytes.
          - gosec # Tests write world-readable files, use fixed seeds and start processes.
          - noctx # The test's own deadline bounds its requests.
          - unparam # A helper's signature is the vocabulary of its tests.
          - bodyclose # Recorders' bodies need no closing; goleak finds the others.
          - errcheck # What a test depends on, it checks.
      - path: ^proxy/accesscontrol/single_gates\.go$
        linters: [gosec]
        text: G710 # The redirect is to a path of this host: target.FuzzPath holds that.
      - path: ^proxy/(forward|resume)/
        linters: [bodyclose] # An attempt's response is closed by attempt.discard or by whoever passes it on.
      - path: ^internal/http/httpclient/call\.go$
        linters: [bodyclose] # Whoever takes the call's result closes its response.
      - path: ^(auth/header/kindshared|proxy/accesscontrol/(endpoint_token|audit_annotations))\.go$
        linters: [gosec]
        text: G101 # Names of a subprotocol, a path and an annotation, not credentials.
      - path: ^admin/handler\.go$
        linters: [gosec]
        text: G705 # The answer is plain text, and browsers are told not to sniff it.
      - path: ^internal/(hosts/report|cause/(cause|table))\.go$
        linters: [gosec]
        text: G101 # Names of faults of a credential, and sentences about them.
      - path: ^internal/net/(rawio/calls|hangup/closed)_linux\.go$
        linters: [gosec]
        text: G103 # A system call takes its buffer as a pointer.
      - path: ^(cli|internal/recording|internal/recording/playback|test/bench)/
        linters: [staticcheck]
        text: SA1019.*age\.(ParseRecipients|GenerateX25519Identity) # Existing configurations have X25519 keys.
      - path: ^internal/(relay/settings|http/httpclient/dial_proxy_tls|kube/endpoints/node_certificate)\.go$
        linters: [gosec]
        text: G402 # VerifyConnection checks the chain and a name that crypto/tls cannot check.
      - path: ^internal/http/h2server/server\.go$
        linters: [gosec]
        text: G112 # conn.headerTimer bounds the time for the headers.
      - path: ^internal/access/issued/record\.go$
        linters: [gosec]
        text: G30[12] # The mode is that of a directory of certificates, which are public.
      - path: ^health/transport\.go$
        linters: [gosec]
        text: G125 # The path is that of a health check, and no client chooses it.
      - path: ^cli/internal/operatecmd/doctor_table\.go$
        linters: [gosec]
        text: G602 # A condition before the index keeps it in range.
      - path: ^internal/workstation/login/cache\.go$
        linters: [gosec]
        text: G117|G302 # This file is where tokens are kept; the mode is a directory's.
      - path: ^cli/internal/connection/kuberc\.go$
        linters: [gosec]
        text: G703 # The user names a file of their own.
      - path: ^internal/install/setup/renew_token\.go$
        linters: [gosec]
        text: G703 # The operator's kubeconfig names its CA file. gosec reports this only in some runs.
      - path: (^|/)manpages/main\.go$
        linters: [gosec]
        text: G70[23] # The program and the directory are those that the build names.
      - path: ^hack/macos/overlay\.go$
        linters: [gosec]
        text: G703 # The module and the directory are those that hack/macos.sh names.
      - path: ^(internal/testing|test)/
        linters: # Servers and load for tests; they start processes and end with them.
          - gosec # SHA-1, for one, is in the WebSocket handshake (RFC 6455).
          - noctx
      - path: ^internal/testing/testdaemon/
        linters: [bodyclose] # Wire.Receive closes them; the body of a switch of protocols is the connection.
      - path: ^test/(storm|try)/
        linters: [bodyclose] # A connection's reader reads each body to its end.
      - path: ^test/storm/apiserver\.go$
        linters: [staticcheck]
        text: http2\.Serve # It serves a connection whose TLS is done already, which http.Server does not.

formatters:
  enable:
    - gofmt
    - gci
  settings:
    gofmt:
      rewrite-rules:
        - pattern: interface{}
          replacement: any
    gci:
      sections:
        - standard
        - default
        - localmodule
