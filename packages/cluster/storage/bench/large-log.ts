// Measures how long each operation blocks the event loop on a log with many segments, many leader epochs and offsets
// above 2^32.
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeBatch } from '@millrace/records'
import { benchmark } from '../../../../test-e2e/src/harness/report/benchmark.ts'
import { encodeEpochs } from '../src/directory/checkpoint-text.ts'
import { DEFAULT_LOG_CONFIG, type LogConfig, type OpenedLogs, type PartitionLog } from '../src/index.ts'
import { awaitCall, benchDirectory, createLogs, openDirectory, SILENT } from './world.ts'

const USAGE = 'npm run bench -- large-log [--segments 50000] [--ending retain|truncate|compact|delete]'
const options = benchmark(USAGE, { segments: '50000', ending: 'retain' })
const [ending = 'retain'] = options.some('ending', ['retain', 'truncate', 'compact', 'delete'])
const add = options.details('large-log', 'Operation')
const count = options.whole('segments', 2)
const FIRST = 2 ** 33
const EPOCHS = 20_000
const end = FIRST + count
const bench = await benchDirectory('disk')
const { world, path } = bench
const dir = `${path}/bench-0`
const nameOf = (offset: number): string => `${dir}/${String(offset).padStart(20, '0')}`
const batchOf = (at: number): Uint8Array =>
  encodeBatch([{ timestamp: 1 + at, key: Uint8Array.of(at % 256), value: Uint8Array.of(1) }], {
    baseOffset: FIRST + at,
    leaderEpoch: Math.min(at, EPOCHS - 1),
  })

await createLogs(bench, 1, () => SILENT)
await awaitCall<void>((done) => bench.directory.close(done))
for (const kind of ['log', 'index', 'timeindex']) rmSync(`${nameOf(0)}.${kind}`)
for (let at = 0; at < count; at++) {
  const timeEntry = Buffer.alloc(12)
  timeEntry.writeBigInt64BE(BigInt(1 + at))
  const files = { log: batchOf(at), index: '', timeindex: timeEntry, snapshot: '' }
  for (const [kind, content] of Object.entries(files)) writeFileSync(`${nameOf(FIRST + at)}.${kind}`, content)
}
const epochs = Array.from({ length: Math.min(count, EPOCHS) }, (_, epoch) => ({ epoch, startOffset: FIRST + epoch }))
writeFileSync(`${dir}/leader-epoch-checkpoint`, encodeEpochs(epochs))
for (const [name, offset] of Object.entries({ 'recovery-point': end, replication: end, 'log-start': FIRST }))
  writeFileSync(`${path}/${name}-offset-checkpoint`, `0\n1\nbench 0 ${offset}\n`)
rmSync(`${path}/log-size-checkpoint`)

const config: LogConfig = { ...DEFAULT_LOG_CONFIG, fileDeleteDelayMs: 0 }
const nothing = (): void => undefined
const observer = {
  load: () => true,
  replay: nothing,
  appended: nothing,
  truncated: () => true,
  snapshot: () => new Uint8Array(0),
}
const directory = openDirectory(world, path, { observe: () => observer, stallTimeoutMs: 9000 })
let log: PartitionLog

/**
 * Calls `run`, then records the wall time, this thread's total CPU time, and the CPU time of the longest event loop
 * turn.
 */
async function watchTurns(what: string, run: () => unknown): Promise<void> {
  const cpuMs = (): number => (process.threadCpuUsage().user + process.threadCpuUsage().system) / 1000
  const [startMs, firstMs] = [performance.now(), cpuMs()]
  let [lastMs, longestMs] = [firstMs, 0]
  const sample = (): void => {
    const nowMs = cpuMs()
    longestMs = Math.max(longestMs, nowMs - lastMs)
    lastMs = nowMs
  }
  const timer = setInterval(sample, 1)
  await run()
  sample()
  clearInterval(timer)
  options.say(`${what}: done`)
  add(what, 'Time', performance.now() - startMs, 'ms')
  add(what, 'CPU time', lastMs - firstMs, 'ms')
  add(what, 'Longest turn', longestMs, 'ms')
}

async function until(isOver: () => boolean): Promise<void> {
  while (!isOver()) await sleep(50)
}

const ENDINGS: Readonly<Record<string, () => Promise<void>>> = {
  retain: () => {
    const again = (): void => void log.applyRetention(end, Date.now() + 2 * config.retentionMs, { again })
    again()
    return until(() => log.inspection.segments.length === 1)
  },
  truncate: () => {
    log.truncate(FIRST + 1)
    return until(() => !log.truncating && !existsSync(`${nameOf(end)}.snapshot`))
  },
  compact: async () => {
    log.configure({ ...config, cleanupPolicy: ['compact'], minCompactionLagMs: 1 })
    directory.compact({ bytesPerSecond: Infinity, keyMapBytes: 128 * 2 ** 20 })
    await until(() => directory.compaction.passes > 0)
  },
  delete: () => {
    directory.delete(log)
    return until(() => !readdirSync(path).some((name) => name.startsWith('bench-')))
  },
}

await watchTurns('open', async () => {
  log = (await awaitCall<OpenedLogs>((done) => directory.open(done))).logs[0] as PartitionLog
  log.configure(config)
})
await watchTurns('roll', () => {
  log.configure({ ...config, segmentBytes: 100 })
  log.append([batchOf(count)], Date.now())
})
await watchTurns('fetch', () => awaitCall((done) => log.read(FIRST + (count >> 1), 1 << 20, end, done)))
await watchTurns('search by time', () => awaitCall((done) => log.offsetForTimestamp(count >> 2, done)))
await watchTurns(ending, () => ENDINGS[ending]?.())
await watchTurns('close', () => awaitCall<void>((done) => directory.close(done)))
bench.remove()
await options.finish()
