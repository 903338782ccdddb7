// Measures what scrubbing and the check of fetched batches cost a small producer and the reader of a backlog.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { readMetric } from '../../harness/cluster/cluster-view.ts'
import { segmentFiles } from '../../harness/cluster/disk/log-files.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { LAST_RELEASE, millraceProgram } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal } from '../../harness/program.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { median, percentile } from '../../harness/report/statistics.ts'

const USAGE = `npm run bench -- scrub [options]

  --data DIRECTORY  on the disk to measure (default: the temporary directory); needs Linux
  --before SOURCE   the commit or installed checkout that gives the backlog's reference rate (default: the last release)
  --megabytes N     of the backlog (default 600)
  --seconds N       of each measurement of the small producer (default 10)
  --rounds N        default 3`
const options = benchmark(USAGE, { data: tmpdir(), before: LAST_RELEASE, megabytes: '600', seconds: '10', rounds: '3' })
const megabytes = options.whole('megabytes', 1)
const seconds = options.whole('seconds', 1)
const rounds = options.whole('rounds', 1)
const record = options.record('scrub', 'One node')

const BEFORE = 'Reference release'
const IDLE = 'Not scrubbing'
const SCRUBBING = 'Scrubbing at full speed'
const P99 = 'Small producer, p99'
const BACKLOG = 'Backlog'
const VALUE = new Uint8Array(10_000)
const samples = new Map<string, number[]>()

const [before, current] = [await millraceProgram(options.values.before), await millraceProgram()]
const data = mkdtempSync(join(options.values.data, 'millrace-scrub-'))
const cluster = await prepareCluster(1, [], before)
process.once('exit', () => rmSync(data, { recursive: true, force: true, maxRetries: 10 }))
const node = cluster.node(1)
node.overrides = () => [`log.dirs=${data}`]

function note(row: string, column: string, value: number, unit: string): void {
  samples.set(row + column, [...(samples.get(row + column) ?? []), value])
  record(row, column, value, unit)
  options.say(`${row}, ${column}: ${value.toFixed(1)} ${unit}`)
}

async function fill(client: Client): Promise<void> {
  await client.admin.createTopics(['backlog', 'small'].map((name) => ({ name, partitions: 1 })))
  await using producer = client.producer({ compression: 'none' })
  for (let at = 0; at < megabytes; at++)
    await Promise.all(Array.from({ length: 100 }, () => producer.send({ topic: 'backlog', value: VALUE })))
}

/** Restarts the node, so that it has none of the backlog in memory, and warms it up. */
async function restart(client: Client, program: typeof current): Promise<void> {
  await node.kill('SIGTERM')
  node.launch(program)
  await cluster.startAll()
  await backlogRate(client)
}

async function backlogRate(client: Client): Promise<number> {
  for (const file of segmentFiles(data, 'backlog', 0, '.log'))
    execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
  const startMs = performance.now()
  let bytes = 0
  for await (const { value } of client.consumer({ assign: [{ topic: 'backlog' }], until: 'end' }))
    bytes += value?.length ?? 0
  return bytes / 1000 / (performance.now() - startMs)
}

/** Sends about 100 small records a second, without waiting for the earlier ones. */
async function smallP99(client: Client): Promise<number> {
  await using producer = client.producer({ compression: 'none' })
  const send = async (): Promise<number> => {
    const startMs = performance.now()
    await producer.send({ topic: 'small', value: VALUE.subarray(0, 100) })
    return performance.now() - startMs
  }
  await send()
  const latencies: Promise<number>[] = []
  for (const endMs = performance.now() + 1000 * seconds; performance.now() < endMs; await sleep(10))
    latencies.push(send())
  return percentile(await Promise.all(latencies), 99)
}

const scrubbedBytes = (): Promise<number> => readMetric(node, 'millrace_broker_scrubbed_bytes_total')

async function measure(client: Client, row: string, intervalMs: number): Promise<void> {
  await client.admin.configs.alter([
    { type: 'broker', name: '', changes: { 'log.scrub.interval.ms': String(intervalMs) } },
  ])
  const scrubbed = await scrubbedBytes()
  note(row, P99, await smallP99(client), 'ms')
  note(row, 'Scrubbed beside the producer', ((await scrubbedBytes()) - scrubbed) / 1e6 / seconds, 'MB/s')
  note(row, BACKLOG, await backlogRate(client), 'MB/s')
}

cleanAtSignal(() => cluster.close())
await cluster.startAll()
await using client = createClient({ bootstrap: cluster.bootstrap })
await fill(client)
await restart(client, before)
for (let round = 0; round < rounds; round++) note(BEFORE, BACKLOG, await backlogRate(client), 'MB/s')
await restart(client, current)
await smallP99(client)
for (let round = 0; round < rounds; round++) {
  await measure(client, IDLE, 0)
  await measure(client, SCRUBBING, 1)
}

const typical = (row: string, column: string): number => median(samples.get(row + column) ?? [])
record(SCRUBBING, 'p99, of that without scrubbing', (100 * typical(SCRUBBING, P99)) / typical(IDLE, P99), '%')
for (const row of [IDLE, SCRUBBING])
  record(row, 'Backlog, of the reference', (100 * typical(row, BACKLOG)) / typical(BEFORE, BACKLOG), '%')
await options.finish()
