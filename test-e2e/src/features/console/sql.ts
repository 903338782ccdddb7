import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import type { Client } from '@millrace/client'
import { batches } from '../../harness/batches.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { peakBytes } from '../../harness/cluster/proc.ts'
import { sum } from '../../harness/report/statistics.ts'
import { Stage } from '../../harness/trial/stage.ts'

const MAX_BYTES = 1e9
/** The most CPU time that ten times the records may take, as a multiple. */
const MAX_GROWTH = 12
const STATUSES = ['new', 'paid', 'shipped']
const BATCH_RECORDS = 10_000

interface Measurement {
  readonly csv: string
  readonly cpuMs: number
  /** The sum of the peak memory of the command and its SQLite process. */
  readonly bytes: number
}

/** Joins two topics on a field and sums by group, at two sizes. Returns whether all is exact and within the bounds. */
export async function measureSql(records: number, say: (text: string) => void): Promise<boolean> {
  await using stage = new Stage({ keepsFiles: false })
  const { cluster, client } = await stage.open(prepareCluster(1))
  const sizes = [Math.ceil(records / 10), records]
  for (const count of sizes) await write(client, count)
  let isRight = true
  for (const [name, statement] of Object.entries(STATEMENTS)) {
    const cpuMs: number[] = []
    for (const count of sizes) {
      const found = await measure(statement(count), cluster.bootstrap)
      const isExact = found.csv === expectedCsv(count)
      const cost = `${(found.cpuMs / 1000).toFixed(1)} s of CPU, ${Math.round(found.bytes / 1e6)} MB`
      say(`${name}, ${count} records: ${isExact ? 'exact' : `WRONG (${found.csv})`}, ${cost}`)
      cpuMs.push(found.cpuMs)
      isRight &&= isExact && found.bytes <= MAX_BYTES
    }
    const growth = (cpuMs[1] ?? 0) / (cpuMs[0] ?? 0)
    say(`${name}: ${growth.toFixed(1)} times the CPU time, of at most ${MAX_GROWTH}`)
    isRight &&= growth <= MAX_GROWTH
  }
  return isRight
}

const STATEMENTS: Readonly<Record<string, (count: number) => string>> = {
  'grouped sum': (count) =>
    `select value->>'status' status, sum(value->>'total') sum from orders${count} group by 1 order by 1`,
  'join and grouped sum': (count) => `select o.value->>'status' status, sum(p.value->>'amount') sum
    from orders${count} o join payments${count} p on o.value->>'id' = p.value->>'order' group by 1 order by 1`,
}

function centsOf(order: number): number {
  return (order * 7_919) % 100_000
}

function expectedCsv(count: number): string {
  const cents = STATUSES.map(() => 0)
  for (let at = 0; at < count; at++) cents[at % STATUSES.length] = (cents[at % STATUSES.length] ?? 0) + centsOf(at)
  return `status,sum\n${STATUSES.map((status, at) => `${status},${(cents[at] ?? 0) / 100}\n`).join('')}`
}

/** Writes orders of about 400 bytes, and their payments in the opposite order. */
async function write(client: Client, count: number): Promise<void> {
  await using producer = client.producer()
  const order = (at: number) => ({
    id: 1e9 + at,
    status: STATUSES[at % STATUSES.length],
    total: centsOf(at) / 100,
    customer: {
      id: `c-${at % 50_000}`,
      email: `user${at % 50_000}@example.com`,
      note: 'Leave it at the door. '.repeat(6),
    },
    items: [1, 2, 3].map((quantity) => ({ sku: `sku-${(at * quantity) % 9_999}`, quantity, price: 9.99 })),
  })
  const payment = (at: number) => ({ order: 1e9 + count - 1 - at, amount: centsOf(count - 1 - at) / 100 })
  for (const [topic, valueOf] of [
    [`orders${count}`, order],
    [`payments${count}`, payment],
  ] as const) {
    await client.admin.createTopic({ name: topic, partitions: 3 })
    for (const batch of batches(count, BATCH_RECORDS))
      await producer.sendAll(batch.map((at) => ({ topic, key: `k-${at}`, value: JSON.stringify(valueOf(at)) })))
  }
}

async function measure(sql: string, bootstrap: readonly string[]): Promise<Measurement> {
  const args = [MAIN, 'query', sql, '--csv', '--bootstrap', bootstrap.join()]
  const beforeMs = endedChildrenCpuMs()
  const command = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const peaks = new Map<number, number>()
  const watch = setInterval(() => {
    try {
      const children = readFileSync(`/proc/${command.pid}/task/${command.pid}/children`, 'utf8').match(/\d+/g) ?? []
      for (const pid of [command.pid, ...children].map(Number)) peaks.set(pid, peakBytes(pid) || (peaks.get(pid) ?? 0))
    } catch {
      // A process has just ended.
    }
  }, 20)
  const [csv] = await Promise.all([text(command.stdout), once(command, 'close')]).finally(() => clearInterval(watch))
  return { csv, cpuMs: endedChildrenCpuMs() - beforeMs, bytes: sum([...peaks.values()]) }
}

/** The CPU time of this process's children that have ended, and of their children. */
function endedChildrenCpuMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? []
  return (Number(fields[13]) + Number(fields[14])) * 10
}
