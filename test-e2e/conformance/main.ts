// Runs the conformance tests. See README.md in this directory.
import { parseArgs } from 'node:util'
import type { Cluster } from '@millrace/chaos'
import { startCluster } from '../src/harness/cluster/local-cluster.ts'
import { CLIENTS } from './clients/clients.ts'
import { platformatic } from './clients/node-clients.ts'
import type { ClientSpec } from './core/client.ts'
import { ReferenceClient } from './core/reference-client.ts'
import { type Cell, install, type Installed, runClient, type RunOptions } from './core/run.ts'
import { SecuredCluster } from './core/secured-cluster.ts'
import { summary, table } from './core/table.ts'
import type { Feature } from './features/feature.ts'
import { FEATURES } from './features/features.ts'

const HELP = `npm run conformance -- [--clients a,b] [--features x,y] [--bootstrap HOST:PORT] [--json] [--jobs 2]

Tests Millrace with unmodified Kafka clients. Starts three nodes, or uses another cluster (--bootstrap). Never use a cluster with
important data, because the tests create and delete topics and groups. The exit code is 1 if a test fails. Names may be
shortened: admin, produce. --features sasl tests only the logins over TLS.

clients:
${CLIENTS.map(({ name, version }) => `  ${name.padEnd(26)}${version}`).join('\n')}
features:
${FEATURES.map(({ name, shows }) => `  ${name.padEnd(26)}${shows}`).join('\n')}`

interface Options {
  readonly clients: readonly ClientSpec[]
  readonly features: readonly Feature[]
  readonly bootstrap: string | null
  readonly json: boolean
  readonly jobs: number
}

/** Returns the options, or an error message. */
function optionsOf(args: readonly string[]): Options | string {
  const { values } = parseArgs({
    args: [...args],
    options: {
      clients: { type: 'string' },
      features: { type: 'string' },
      bootstrap: { type: 'string' },
      json: { type: 'boolean', default: false },
      jobs: { type: 'string', default: '2' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return HELP
  const clients = chosen(values.clients, CLIENTS)
  const features = chosen(values.features, FEATURES)
  if (typeof clients === 'string') return `unknown client ${clients}\n\n${HELP}`
  if (typeof features === 'string') return `unknown feature ${features}\n\n${HELP}`
  const jobs = Number(values.jobs)
  if (!(jobs >= 1)) return `--jobs must be a number of at least 1, but is ${values.jobs}`
  return { clients, features, bootstrap: values.bootstrap ?? null, json: values.json, jobs }
}

/**
 * Selects the entries whose name starts with a word in `list`. If a word matches nothing, returns that word instead.
 */
function chosen<T extends { readonly name: string }>(
  list: string | undefined,
  all: readonly T[],
): readonly T[] | string {
  if (list === undefined) return all
  const words = list.split(',').filter((word) => word !== '')
  const lost = words.find((word) => !all.some(({ name }) => name.startsWith(word)))
  return lost ?? all.filter(({ name }) => words.some((word) => name.startsWith(word)))
}

function progress(cell: Cell): void {
  const time = cell.ms === 0 ? '' : ` ${(cell.ms / 1000).toFixed(1)} s`
  const text = cell.text === '' ? '' : `: ${cell.text}`
  process.stderr.write(`${cell.client} ${cell.feature} ${cell.outcome}${time}${text}\n`)
}

/** Tests several clients at the same time, but runs the tests of each client in order. */
async function runAll(
  options: Options,
  clusters: Pick<RunOptions, 'plain' | 'secured' | 'processes'>,
): Promise<Cell[]> {
  const cells: Cell[] = []
  const report = (cell: Cell): void => {
    cells.push(cell)
    progress(cell)
  }
  const installed: Installed[] = []
  // Install one after another, because some clients share their installation.
  for (const client of options.clients) installed.push(await install(client))
  // This client needs only Node, so it is always available.
  const newProtocolClient = await platformatic.install()
  if (typeof newProtocolClient === 'string') throw new Error(newProtocolClient)
  const run = (client: Installed, killsBrokers: boolean): Promise<void> => {
    const features = options.features.filter((feature) => (feature.killsBrokers === true) === killsBrokers)
    return runClient(client, { ...clusters, features, newProtocolClient, report })
  }
  const waiting = [...installed]
  const worker = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) await run(next, false)
  }
  await Promise.all(Array.from({ length: options.jobs }, worker))
  for (const client of installed) await run(client, true)
  const column = ({ client }: Cell): number => CLIENTS.findIndex(({ name }) => name === client)
  const row = ({ feature }: Cell): number => FEATURES.findIndex(({ name }) => name === feature)
  return cells.sort((a, b) => column(a) - column(b) || row(a) - row(b))
}

async function main(options: Options): Promise<number> {
  const began = Date.now()
  const startsNodes = options.bootstrap === null
  const needsSasl = startsNodes && options.features.some(({ login }) => login !== undefined)
  const needsCluster = startsNodes && options.features.some(({ login }) => login === undefined)
  const secured = needsSasl ? await SecuredCluster.start(ONE_NODE_LINES) : null
  let cluster: Cluster | null = null
  try {
    if (needsCluster) cluster = await startCluster(3, CLUSTER_LINES)
    const brokers = cluster?.bootstrap ?? options.bootstrap?.split(',') ?? null
    const reference = brokers === null ? null : await ReferenceClient.open(brokers, cluster === null ? 1 : 3)
    const plain = reference === null ? null : { reference, bootstrap: String(brokers) }
    const cells = await runAll(options, { plain, secured, processes: cluster })
    await reference?.close()
    const text = options.json ? JSON.stringify(cells, null, 2) : `\n${table(cells)}`
    process.stdout.write(`${text}\n`)
    process.stderr.write(`${summary(cells, Date.now() - began)}\n`)
    return cells.some(({ outcome }) => outcome === 'FAIL') ? 1 : 0
  } finally {
    await secured?.stop()
    await cluster?.close()
  }
}

/** Shorter group timings. With the defaults, every group test would take several seconds longer. */
const CLUSTER_LINES = [
  'group.initial.rebalance.delay.ms=0',
  'group.share.heartbeat.interval.ms=500',
  'group.share.min.record.lock.duration.ms=1000',
  'offsets.topic.replication.factor=3',
]
const ONE_NODE_LINES = ['group.initial.rebalance.delay.ms=0', 'offsets.topic.replication.factor=1']

const options = optionsOf(process.argv.slice(2))
if (typeof options === 'string') {
  process.stdout.write(`${options}\n`)
  process.exitCode = options === HELP ? 0 : 2
} else
  process.exitCode = await main(options).catch((error: unknown) => {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`)
    return 2
  })
