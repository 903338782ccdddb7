import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { crc32 } from 'node:zlib'
import { createClient } from '@millrace/client'
import { digestWith, type Filled, PARTITIONS } from './fill.ts'

/** A generous timeout that only detects hangs. */
const LIMITS = { timeout: 1_200_000, killSignal: 'SIGKILL' } as const

interface Replay {
  readonly seconds: number
  readonly digests: readonly number[]
}

/** Replays a topic. A client that is slow to start calls `started` when it is ready. */
type Reader = (bootstrap: string[], filled: Filled, started: () => void) => Promise<Replay>

/** The replay function for each client. All read from the start of the partitions to the last record of `filled`. */
export const READERS: Readonly<Record<string, Reader>> = {
  Java: withJava,
  librdkafka: withKcat,
  Millrace: withMillrace,
}

async function withJava(bootstrap: string[], { topic, records }: Filled, started: () => void): Promise<Replay> {
  const jvm = ['-Xmx512m', '-XX:+UseSerialGC', '-Xlog:disable', '-Dlog4j2.level=OFF']
  const program = ['-cp', `${process.env['KAFKA_LIBS']}/*`, join(import.meta.dirname, 'Replay.java')]
  const args = [bootstrap.join(), topic, String(PARTITIONS.length), String(records)]
  const java = promisify(execFile)('java', [...jvm, ...program, ...args], LIMITS)
  java.child.stdout?.once('data', started)
  return JSON.parse((await java).stdout) as Replay
}

function withKcat(bootstrap: string[], { topic, records }: Filled): Promise<Replay> {
  const read = async (partition: number): Promise<number> => {
    const range = ['-t', topic, '-p', String(partition), '-o', 'beginning', '-c', String(records)]
    const args = ['-C', '-q', '-b', bootstrap.join(), ...range, '-X', 'auto.offset.reset=error', '-f', '%o%s']
    const kcat = spawn('kcat', args, { ...LIMITS, stdio: ['ignore', 'pipe', 'inherit'] })
    let digest = 0
    kcat.stdout.on('data', (chunk: Buffer) => (digest = crc32(chunk, digest)))
    const [code, signal] = await once(kcat, 'close')
    if (code !== 0) throw new Error(`kcat ended with ${code ?? signal} in partition ${partition} of ${topic}`)
    return digest
  }
  return timed(() => Promise.all(PARTITIONS.map(read)))
}

async function withMillrace(bootstrap: string[], { topic, records }: Filled): Promise<Replay> {
  await using client = createClient({ bootstrap })
  return await timed(async () => {
    const digests = PARTITIONS.map(() => 0)
    const assign = PARTITIONS.map((partition) => ({ topic, partition, to: records }))
    for await (const batch of client.consumer({ assign, signal: AbortSignal.timeout(LIMITS.timeout) }).batches())
      for (const { partition, offset, value } of batch)
        digests[partition] = digestWith(digests[partition] ?? 0, offset, value ?? new Uint8Array())
    return digests
  })
}

async function timed(read: () => Promise<readonly number[]>): Promise<Replay> {
  const startMs = performance.now()
  const digests = await read()
  return { digests, seconds: (performance.now() - startMs) / 1_000 }
}
