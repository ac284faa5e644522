"""Talks to a command in a pod with the official Kubernetes client for Python.

shell.py URL CA-FILE POD COMMAND...: the standard input goes to the command. A
bearer token is in the variable TOKEN. The output and the exit code are the
command's.
"""

import os
import sys

from kubernetes import client
from kubernetes.stream import stream

url, ca_file, pod, *command = sys.argv[1:]
configuration = client.Configuration(host=url)
configuration.ssl_ca_cert = ca_file
configuration.api_key = {"authorization": "Bearer " + os.environ["TOKEN"]}
api = client.CoreV1Api(client.ApiClient(configuration))

shell = stream(api.connect_get_namespaced_pod_exec, pod, "default", command=command,
               stdout=True, stderr=True, stdin=True, tty=False, _preload_content=False)
# A string goes in a text frame, although the sub-protocol is a binary one.
shell.write_stdin(sys.stdin.buffer.read().decode())
shell.run_forever(timeout=60)
sys.stdout.buffer.write(shell.read_stdout(timeout=0).encode())
sys.stderr.buffer.write(shell.read_stderr(timeout=0).encode())
sys.exit(shell.returncode)
