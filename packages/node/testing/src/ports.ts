import { randomInt } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { createServer } from 'node:net'

/** Operating systems take the ports of outgoing connections from 32768 on or higher. A port below cannot be taken by one while a node restarts. The rest is left to other servers of a test, which restart, too. */
const FIRST_PORT = 12_000
const LAST_PORT = 20_000

/** Different free ports. No other test on this machine gets them while this process runs, so that a server can restart on its port. */
export async function freePorts(count: number): Promise<readonly number[]> {
  return (await reservePorts(count)).ports
}

/** Ports that no other test cluster on this machine gets before `release`, also while no node listens on them. */
export interface ReservedPorts {
  readonly ports: readonly number[]
  release(): void
}

/** Reserves free TCP ports. */
export async function reservePorts(count: number): Promise<ReservedPorts> {
  const reserved = new Map<number, Socket>()
  while (reserved.size < count) {
    const port = randomInt(FIRST_PORT, LAST_PORT)
    const socket = await reservePort(port)
    if (socket !== null) reserved.set(port, socket)
  }
  return {
    ports: [...reserved.keys()],
    release: () => {
      for (const socket of reserved.values()) socket.close()
      reserved.clear()
    },
  }
}

/**
 * Reserves a TCP port; null if it is in use or reserved. The reservation is a UDP socket on the same port: UDP has ports of its own, the operating
 * system gives each to one process only, and takes it back when the process dies.
 */
export async function reservePort(port: number): Promise<Socket | null> {
  const socket = await tryBind(port)
  if (socket === null || (await isFree(port))) return socket
  socket.close()
  return null
}

/** Null if the port is reserved. */
function tryBind(port: number): Promise<Socket | null> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4')
    socket.once('error', () => {
      socket.close()
      resolve(null)
    })
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => {
      socket.unref()
      resolve(socket)
    })
  })
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => server.close(() => resolve(true)))
  })
}
