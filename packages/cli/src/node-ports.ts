const PEER_DISTANCE = 10_000
const HTTP_DISTANCE = 20_000
const SPARE_DISTANCE = 30_000

/** The port for connections between nodes, at a fixed distance from the one for clients, on which clients rely. */
export function peerPort(port: number): number {
  return atDistance(port, PEER_DISTANCE)
}

/** The same for the port of the HTTP endpoint. */
export function httpPort(port: number): number {
  return atDistance(port, HTTP_DISTANCE)
}

/** The same for a listener for clients that `millrace dev` adds by itself. */
export function sparePort(port: number): number {
  return atDistance(port, SPARE_DISTANCE)
}

function atDistance(port: number, distance: number): number {
  return port + distance <= 65_535 ? port + distance : port - distance
}
