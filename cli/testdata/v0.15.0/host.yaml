# Settings for this host only. Do not copy this file to another host.
name: "bastion-1.example.org" # where clients reach this host
address: "127.50.0.1" # where the other hosts reach it
peers:
- {name: "bastion-2.example.org", address: "127.50.0.2"}
