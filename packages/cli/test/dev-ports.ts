import { randomInt } from 'node:crypto'
import { isFree, reservePort } from '../../node/testing/src/ports.ts'

/**
 * The port of the first node of `millrace dev` or `millrace security init`; those of the others follow at this distance. A node also listens on the ports
 * 10,000 and 20,000 above, which are free, too. All are below those of outgoing connections and different from those of `freePorts`, and no other test gets
 * them while this process runs.
 */
export async function freePort(nodes = 1, distance = 1): Promise<number> {
  const span = (nodes - 1) * distance
  for (;;) {
    const first = randomInt(10_000, 12_000 - span)
    const ports = Array.from({ length: nodes }, (_, at) => first + at * distance)
    const reserved = await Promise.all(ports.map(reservePort))
    const besides = await Promise.all(ports.flatMap((port) => [isFree(port + 10_000), isFree(port + 20_000)]))
    if (!reserved.includes(null) && !besides.includes(false)) return first
    for (const socket of reserved) socket?.close()
  }
}

/** Options of `millrace dev` without which it takes ports outside these: those of its registry and its console. */
export const ONLY_NODES = ['--no-registry', '--no-console'] as const
