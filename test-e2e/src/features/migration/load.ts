// Generates load with Apache Kafka's performance tools, so that every system has the same clients.
import { spawn } from 'node:child_process'
import { once } from 'node:events'

const MEMORY = '-Xmx512m'

/** Where the tools connect. */
export interface Target {
  readonly bootstrap: readonly string[]
}

export interface Produced {
  readonly recordsPerSecond: number
  readonly medianMs: number
  readonly worstMs: number
}

export interface ProduceOptions {
  readonly topic: string
  readonly records: number
  readonly recordBytes: number
  /** Records per second; null for as many as possible. */
  readonly rate: number | null
}

/** Writes records with `acks=all`, and returns what the tool has measured. */
export async function produce(target: Target, options: ProduceOptions): Promise<Produced> {
  const { topic, records, recordBytes, rate } = options
  const amount = ['--num-records', `${records}`, '--record-size', `${recordBytes}`, '--throughput', `${rate ?? -1}`]
  // At a fixed rate, send each record immediately instead of lingering.
  const settings = ['acks=all', ...(rate === null ? [] : ['linger.ms=0'])]
  const out = await java('ProducerPerformance', target, [
    '--topic',
    topic,
    ...amount,
    '--command-property',
    ...settings,
  ])
  const last = out.trim().split('\n').at(-1) ?? ''
  const [, recordsPerSecond, medianMs, worstMs] =
    /, ([\d.]+) records\/sec.* (\d+) ms 50th, .* (\d+) ms 99th/.exec(last) ?? []
  if (recordsPerSecond === undefined) throw new Error(`the producer printed no result: ${out.slice(-2_000)}`)
  return { recordsPerSecond: Number(recordsPerSecond), medianMs: Number(medianMs), worstMs: Number(worstMs) }
}

async function java(tool: string, { bootstrap }: Target, args: readonly string[]): Promise<string> {
  const libs = `${process.env['KAFKA_LIBS'] ?? ''}/*`
  const topicArgs = ['--bootstrap-server', bootstrap.join()]
  const child = spawn('java', [MEMORY, '-cp', libs, `org.apache.kafka.tools.${tool}`, ...topicArgs, ...args])
  let out = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (out += chunk.toString()))
  const [status] = (await once(child, 'close')) as [number | null]
  if (status !== 0) throw new Error(`${tool} failed: ${out.slice(-2_000)}`)
  return out
}
