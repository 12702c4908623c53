# Two data nodes and a witness behind HAProxy, on one host. docs/containers.md has the steps.
name: licraft

x-confined: &confined
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  # For ports 80 and 443 without a capability.
  sysctls: {net.ipv4.ip_unprivileged_port_start: 0}
  restart: unless-stopped

x-node: &node
  <<: *confined
  image: ${LICRAFT_IMAGE:?set it to the image that deploy/image has built, or use the file that deploy/containers writes}
  # The active node first hands over.
  stop_grace_period: 30s
  secrets: [join]

x-settings: &settings
  LICRAFT_NODE_CLUSTER_NAME: ${LICRAFT_NAME:?set it to the DNS name at which products reach this host}
  LICRAFT_NODE_CLUSTER_PEERS: primary-node,secondary-node,witness
  LICRAFT_NODE_CLUSTER_SECRET_FILE: /run/secrets/join
  LICRAFT_NODE_HTTPS_PROXY_FROM: &balancer ${LICRAFT_SUBNET:-172.30.77}.254

services:
  primary-node:
    <<: *node
    environment:
      <<: *settings
      LICRAFT_NODE_NAME: primary-node
      LICRAFT_NODE_HOST: primary-node
      LICRAFT_NODE_CLUSTER_PASSWORD_FILE: /run/secrets/password
    secrets: [join, password]
    volumes: ["primary-node:/var/lib/licraft"]

  secondary-node:
    <<: *node
    environment:
      <<: *settings
      LICRAFT_NODE_NAME: secondary-node
      LICRAFT_NODE_HOST: secondary-node
    volumes: ["secondary-node:/var/lib/licraft"]

  witness:
    <<: *node
    environment:
      <<: *settings
      LICRAFT_NODE_NAME: witness
      LICRAFT_NODE_HOST: witness
      LICRAFT_NODE_ROLE: witness
    volumes: ["witness:/var/lib/licraft"]

  balancer:
    <<: *confined
    image: ${HAPROXY_IMAGE:-haproxy:lts}
    command: [haproxy, -db, -f, /usr/local/etc/haproxy/haproxy.cfg]
    environment: {NODE_A: primary-node, NODE_B: secondary-node}
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro,z"]
    # Each connection to a node needs a source port. The default range has only 28,232.
    sysctls: {net.ipv4.ip_unprivileged_port_start: 0, net.ipv4.ip_local_port_range: 9000 65535}
    ports: ["443:443", "8443:8443", "80:80"]
    # A fixed address, because the nodes trust only the load balancer to report client addresses.
    networks:
      default: {ipv4_address: *balancer}

networks:
  default:
    ipam:
      config:
        - subnet: ${LICRAFT_SUBNET:-172.30.77}.0/24
          ip_range: ${LICRAFT_SUBNET:-172.30.77}.0/25

volumes:
  primary-node:
  secondary-node:
  witness:

secrets:
  join: {file: secrets/join}
  password: {file: secrets/password}
