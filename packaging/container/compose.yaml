# A mesh of three nodes, from the image of the Dockerfile in this folder.
#
#   starling cluster secret --out cluster.secret && sudo chown 7847 cluster.secret
#   docker compose up --wait
#   docker compose exec a starling doctor
#
# Other containers of the project reach the nodes at a:7900, b:7900 and c:7900.
name: starling

x-node: &node
  image: starling:local
  command:
    - node
    - --dir=/var/lib/starling/node
    - --secret-file=/run/secrets/mesh
    - --peers=a:7847,b:7847,c:7847
    - --api=0.0.0.0:7900
  secrets: [mesh]
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  a:
    <<: *node
    hostname: a
    volumes: ["a:/var/lib/starling"]
  b:
    <<: *node
    hostname: b
    volumes: ["b:/var/lib/starling"]
  c:
    <<: *node
    hostname: c
    volumes: ["c:/var/lib/starling"]

volumes:
  a:
  b:
  c:

secrets:
  mesh:
    file: cluster.secret
