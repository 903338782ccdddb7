import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { range } from '../../harness/batches.ts'
import { segmentFiles } from '../../harness/cluster/disk/log-files.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal } from '../../harness/program.ts'
import { percentile } from '../../harness/report/statistics.ts'
import { erase } from './command.ts'

const ERASED_KEYS = 1_000
const RECORDS_PER_MB = 1_000
const IDLE_MS = 10_000
/** The scan of a segment ends at the first erased record, so one pass reads a little more than the log. */
const MAX_PASSES = 1.5
/** The node does its own readahead, so each pass reads every byte with two system calls. */
const READS_PER_PASS = 2

/** Erases a thousand keys that are spread over a topic, beside a small producer. Needs Linux. */
export async function measureErasure(
  directory: string,
  megabytes: number,
  say: (text: string) => void,
): Promise<boolean> {
  const data = join(directory, 'data')
  const cluster = await prepareCluster(1, ['log.scrub.interval.ms=0'])
  await using _ = { [Symbol.asyncDispose]: () => cluster.close() }
  cleanAtSignal(() => cluster.close())
  const node = cluster.node(1)
  node.overrides = () => [`log.dirs=${data}`]
  await cluster.startAll()
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await fill(client, megabytes)
  const keys = range(ERASED_KEYS).map((at) => `key-${at * megabytes}`)
  writeFileSync(join(directory, 'keys.txt'), keys.join('\n'))
  for (const file of segmentFiles(data, 'people', 0, '.log')) {
    execFileSync('sync', [file])
    execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
  }

  await smallP99(client, sleep(IDLE_MS / 5))
  const idleMs = await smallP99(client, sleep(IDLE_MS))
  const readBytes = (): number => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${node.pid}/io`, 'utf8'))?.[1])
  const [startMs, readBefore] = [performance.now(), readBytes()]
  const erasing = erase(cluster.bootstrap, ['--exact', '--topic', 'people', '--keys-from', join(directory, 'keys.txt')])
  const busyMs = await smallP99(client, erasing)
  const [seconds, passes] = [
    (performance.now() - startMs) / 1_000,
    (readBytes() - readBefore) / READS_PER_PASS / 1e6 / megabytes,
  ]
  say(await erasing)
  const left = await client.admin.previewErasure({ topic: 'people', keys })
  say(
    `${megabytes} MB in ${seconds.toFixed(1)} s and ${passes.toFixed(2)} passes; ${left.records} erased records are left.`,
  )
  say(`The small producer's p99 is ${idleMs.toFixed(1)} ms before the erasure, and ${busyMs.toFixed(1)} ms during it.`)
  return left.records === 0 && passes <= MAX_PASSES && busyMs <= 2 * idleMs
}

async function fill(client: Client, megabytes: number): Promise<void> {
  await client.admin.createTopics(['people', 'small'].map((name) => ({ name, partitions: 1 })))
  await using producer = client.producer({ compression: 'none' })
  const value = randomBytes(1e6 / RECORDS_PER_MB - 20)
  for (const megabyte of range(megabytes))
    await producer.sendAll(
      range(RECORDS_PER_MB, megabyte * RECORDS_PER_MB).map((at) => ({ topic: 'people', key: `key-${at}`, value })),
    )
}

/** Sends about 100 small records a second until `work` ends, without waiting for the earlier ones. */
async function smallP99(client: Client, work: Promise<unknown>): Promise<number> {
  const ended = Promise.allSettled([work]).then(() => true)
  await using producer = client.producer({ compression: 'none' })
  const send = async (): Promise<number> => {
    const startMs = performance.now()
    await producer.send({ topic: 'small', value: 'x'.repeat(100) })
    return performance.now() - startMs
  }
  await send()
  const latencies: Promise<number>[] = []
  do latencies.push(send())
  while (!(await Promise.race([ended, sleep(10, false)])))
  return percentile(await Promise.all(latencies), 99)
}
