// Runs the same service, which writes an invoice for each order, with three clients. Kills the service and a broker,
// and compares the invoices with the orders. Takes some minutes.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient, json } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { PacedWriter } from '../../harness/cluster/members/paced-writer.ts'
import { SupervisedProcess } from '../../harness/cluster/supervised-process.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { program } from '../../harness/program.ts'

const SERVICES = ['millrace', 'kafkajs', 'platformatic'] as const
type Service = (typeof SERVICES)[number]

const USAGE = `npm run e2e -- services [--client ${SERVICES.join('|')}] [--rate 50] [--json]

Runs the service of test-e2e/src/compat/services with each client while orders are written.`
const { values, say } = program(USAGE, {
  client: [...SERVICES],
  rate: '50',
  json: false,
})

const PARTITIONS = 12
const CUSTOMERS = 100
/** How many new invoices the service must write to count as recovered from a fault. */
const PROGRESS = 300
/**
 * This timeout must exceed each client's session timeout, because a killed service keeps its partitions until its
 * session expires.
 */
const TIMEOUT_MS = 180_000

interface Result {
  readonly client: Service
  readonly lines: number
  readonly orders: number
  readonly lost: number
  readonly repeated: number
  /** How often the service crashed. */
  readonly crashes: number
  /** Whether the service resumed writing invoices after each fault. */
  readonly finished: boolean
}

function fileOf(service: Service): string {
  return fileURLToPath(new URL(`${service}.ts`, import.meta.url))
}

/** The number of lines, without comments and blank lines. */
function linesOf(service: Service): number {
  return readFileSync(fileOf(service), 'utf8')
    .split('\n')
    .filter((line) => !/^\s*(\/\/.*)?$/.test(line)).length
}

/** Returns the number of invoices, or null while a partition has no leader. */
async function invoices({ admin }: Client): Promise<number | null> {
  const partitions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: 'invoices', partition }))
  const ends = await admin.partitionOffsets(partitions, 'latest')
  return ends.reduce<number | null>((sum, end) => (sum === null || end === null ? null : sum + end), 0)
}

/**
 * Kills the service, then a broker, then both, and finally restarts the service gracefully. Waits for new invoices
 * after each step.
 */
async function disturb(cluster: Cluster, client: Client, service: SupervisedProcess): Promise<void> {
  const broker = async (id: number): Promise<void> => {
    await cluster.node(id).kill('SIGKILL')
    await sleep(1_000)
    cluster.node(id).launch()
  }
  const restart = async (signal: 'SIGKILL' | 'SIGTERM'): Promise<void> => {
    await service.stop(signal)
    service.start()
  }
  const faults = {
    'service killed': () => restart('SIGKILL'),
    'broker 1 killed': () => broker(1),
    'service stopped by SIGTERM': () => restart('SIGTERM'),
    'service and broker 2 killed': () => Promise.all([restart('SIGKILL'), broker(2)]),
    'broker 3 killed': () => broker(3),
  }
  await working(client)
  for (const [name, act] of Object.entries(faults)) {
    const sinceMs = performance.now()
    await act()
    await working(client)
    say(`${name}: ${PROGRESS} new invoices after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`)
  }
}

async function working(client: Client): Promise<void> {
  const before = await waitFor('the leaders', TIMEOUT_MS, () => invoices(client))
  await waitFor('new invoices', TIMEOUT_MS, async () =>
    ((await invoices(client)) ?? 0) >= before + PROGRESS ? true : null,
  )
}

/** Returns the order number of every invoice, including duplicates. */
async function invoiced(client: Client): Promise<number[]> {
  const orders: number[] = []
  const format = json<{ readonly order: number }>()
  for await (const { value } of client.consumer({ assign: [{ topic: 'invoices' }], until: 'end' }))
    orders.push(format.decode(value as Uint8Array).order)
  return orders
}

/** Waits until each order has an invoice, or no more are written. */
async function allInvoices(client: Client, acknowledged: readonly number[]): Promise<readonly number[]> {
  return waitFor('the remaining invoices', TIMEOUT_MS, async () => {
    const found = await invoiced(client)
    const orders = new Set(found)
    if (acknowledged.every((id) => orders.has(id))) return found
    await sleep(1_000)
    return null
  }).catch(() => invoiced(client))
}

async function run(name: Service): Promise<Result> {
  say(`\n${name}`)
  const cluster = await startCluster(3, ['group.initial.rebalance.delay.ms=0'])
  const client = createClient({ bootstrap: cluster.bootstrap })
  const service = new SupervisedProcess([fileOf(name), ...cluster.bootstrap], join(cluster.directory, 'service.err'))
  const record = (id: number) => {
    const customer = `customer-${id % CUSTOMERS}`
    return { topic: 'orders', key: customer, value: JSON.stringify({ id, customer, amount: 100 }) }
  }
  const writer = new PacedWriter(cluster.bootstrap, { rate: Number(values.rate), record })
  let finished = false
  try {
    for (const topic of ['orders', 'invoices'])
      await client.admin.createTopic({
        name: topic,
        partitions: PARTITIONS,
        replicationFactor: 3,
        configs: { 'min.insync.replicas': '2' },
      })
    service.start()
    writer.start()
    finished = await disturb(cluster, client, service).then(
      () => true,
      (error: unknown) => {
        say(String(error))
        return false
      },
    )
    await writer.stop()
    const found = await allInvoices(client, writer.acknowledged)
    const orders = new Set(found)
    const lost = writer.acknowledged.filter((id) => !orders.has(id)).length
    const counts = { orders: writer.acknowledged.length, lost, repeated: found.length - orders.size }
    return { client: name, lines: linesOf(name), ...counts, crashes: service.crashes, finished }
  } finally {
    await service.stop()
    await writer.stop()
    await client.close()
    await cluster.close({ keep: !finished })
  }
}

async function main(): Promise<void> {
  const clients = SERVICES.filter((name) => values.client.includes(name))
  if (clients.length !== values.client.length || !(Number(values.rate) > 0)) throw new Error(USAGE)
  const results: Result[] = []
  for (const client of clients) results.push(await run(client))
  say('\n| client | lines | orders | invoices lost | repeated | crashes |\n|---|---|---|---|---|---|')
  for (const { client, lines, orders, lost, repeated, crashes } of results)
    say(`| ${client} | ${lines} | ${orders} | ${lost} | ${repeated} | ${crashes} |`)
  if (values.json) process.stdout.write(`${JSON.stringify(results)}\n`)
}

await main()
process.exit()
