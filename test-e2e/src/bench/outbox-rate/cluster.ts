import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort, ONLY_NODES } from '../../../../packages/cli/test/dev-ports.ts'
import { startDelayProxy } from '../../harness/cluster/delay-proxy.ts'
import { startDev } from '../../harness/cluster/dev-process.ts'

const ROUND_TRIP_MS = 10

const HOST = '127.0.0.1'
const NODES = 3
/**
 * Small internal topics. With the default of 50 partitions each, the nodes would still be creating 150 logs during the
 * first measurements.
 */
const FEW_INTERNAL_PARTITIONS = {
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: '3',
  KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS: '3',
  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS: '3',
}

export interface DistantCluster extends AsyncDisposable {
  /** The bootstrap addresses of the proxies that add the simulated round-trip time. */
  readonly far: readonly string[]
}

/**
 * Starts three nodes with their data on disk. Each node has two listeners: a direct one, and one that advertises the
 * address of a proxy that adds latency.
 */
export async function startDistantCluster(): Promise<DistantCluster> {
  await using stack = new AsyncDisposableStack()
  const directory = mkdtempSync(join(tmpdir(), 'millrace-live-'))
  stack.defer(() => rmSync(directory, { recursive: true, force: true }))
  const [port, farPort, nearPort] = [await freePort(NODES), await freePort(NODES), await freePort(NODES)]
  const routes = Array.from({ length: NODES }, (_, at) => ({ port: farPort + at, target: port + at }))
  stack.use(await startDelayProxy({ host: HOST, routes, oneWayMs: ROUND_TRIP_MS / 2 }))
  const listeners = ['--port', `${port}`, '--advertise', `${HOST}:${farPort}`, '--advertise', `${HOST}:${nearPort}`]
  const args = ['--nodes', `${NODES}`, '--data', directory, ...listeners, ...ONLY_NODES]
  stack.defer((await startDev(args, FEW_INTERNAL_PARTITIONS)).stop)
  const addresses = (first: number): string[] => routes.map((_, at) => `${HOST}:${first + at}`)
  return Object.assign(stack.move(), { far: addresses(farPort) })
}
