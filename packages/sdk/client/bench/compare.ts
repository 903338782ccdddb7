// Compares JavaScript Kafka clients, for `sdk.ts --clients …`. Each measurement runs in its own process, and the
// clients take turns so that they see the same machine load. Each row reports the median of the rounds.
import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { createClient, type Client } from '../src/index.ts'
import type { Answer, Job, Task } from './clients/measure.ts'
import { type ComparedClient, type Comparison, markdown } from './comparison-table.ts'
import { CLIENTS, install, type InstalledClient } from './installed-clients.ts'
import { payload } from './payload.ts'

export interface CompareOptions {
  readonly bootstrap: readonly string[]
  /** Keys of `CLIENTS`, or `all`. */
  readonly clients: string
  readonly rounds: number
  readonly seconds: number
  readonly idempotent: boolean
  /** The names of the tasks to run. Default: all except the slow `idle`. */
  readonly tasks?: string | undefined
  readonly json: boolean
}

interface Row {
  readonly task: Task
  readonly bytes: number
}

const PARTITIONS = 3
const TIMEOUT_MS = 60_000
/** How many records the read benchmarks use, by value size. */
const RECORDS: Readonly<Record<number, number>> = { 100: 2_000_000, 1_000: 400_000 }
const ROWS: readonly Row[] = [
  { task: 'start', bytes: 100 },
  { task: 'latency', bytes: 100 },
  ...(['singles', 'batches', 'read', 'read-group'] as const).flatMap((task) => [
    { task, bytes: 100 },
    { task, bytes: 1_000 },
  ]),
  { task: 'idle', bytes: 100 },
]

/** Installs the clients, measures them, and reports the results. */
export async function compareClients(options: CompareOptions): Promise<void> {
  const rows = chosenRows(options.tasks)
  const compared = await installAll(options.clients === 'all' ? Object.keys(CLIENTS) : options.clients.split(','))
  await using client = createClient({ bootstrap: options.bootstrap })
  const topics = new Map<number, string>()
  try {
    for (const { task, bytes } of rows)
      if (task.startsWith('read') && !topics.has(bytes)) await fillTopic(client, bytes, topics)
    await new Measurements(client, options, topics).run(compared, rows)
  } finally {
    for (const topic of topics.values()) await client.admin.deleteTopic(topic)
  }
  const { rounds, idempotent, json } = options
  const comparison: Comparison = { clients: compared, node: process.version, rounds, idempotent }
  process.stdout.write(json ? `${JSON.stringify(comparison)}\n` : markdown(comparison))
}

function chosenRows(tasks: string | undefined): readonly Row[] {
  const known = new Set(ROWS.map(({ task }) => task))
  const wanted = tasks?.split(',') ?? [...known].filter((task) => task !== 'idle')
  const unknown = wanted.find((task) => !known.has(task as Task))
  if (unknown !== undefined) throw new Error(`There is no task "${unknown}". Use some of: ${[...known].join(', ')}.`)
  return ROWS.filter(({ task }) => wanted.includes(task))
}

/** Installs the clients in order. A client that fails to install is returned with the reason. */
export async function installAll(names: readonly string[]): Promise<ComparedClient[]> {
  const all: ComparedClient[] = []
  for (const name of names) {
    const results = {}
    try {
      all.push({ installed: await install(name), title: CLIENTS[name]?.title ?? name, results })
    } catch (error) {
      const missing = (error as Error).message
      if (CLIENTS[name] === undefined) throw error
      process.stderr.write(`${missing}\n`)
      all.push({ installed: null, title: CLIENTS[name].title, missing, results })
    }
  }
  return all
}

async function fillTopic(client: Client, bytes: number, topics: Map<number, string>): Promise<void> {
  const records = RECORDS[bytes] ?? 0
  process.stderr.write(`Writing ${records.toLocaleString('en')} records of ${bytes} bytes to read\n`)
  const topic = await newTopic(client)
  topics.set(bytes, topic)
  await using producer = client.producer()
  const batch = Array.from({ length: 10_000 }, () => ({ topic, value: payload(bytes) }))
  for (let written = 0; written < records; written += batch.length) await producer.sendAll(batch)
}

async function newTopic(client: Client): Promise<string> {
  const name = `bench-${process.pid}-${Math.floor(performance.now() * 1_000)}`
  await client.admin.createTopic({ name, partitions: PARTITIONS })
  return name
}

class Measurements {
  private readonly client: Client
  private readonly options: CompareOptions
  private readonly filled: ReadonlyMap<number, string>

  constructor(client: Client, options: CompareOptions, filled: ReadonlyMap<number, string>) {
    this.client = client
    this.options = options
    this.filled = filled
  }

  async run(clients: readonly ComparedClient[], rows: readonly Row[]): Promise<void> {
    const { rounds } = this.options
    const started = performance.now()
    for (let round = 0; round < rounds; round++)
      for (const [at, row] of rows.entries()) {
        for (let turn = 0; turn < clients.length; turn++)
          await this.measure(clients[(turn + round) % clients.length] as ComparedClient, row)
        const done = (round * rows.length + at + 1) / (rows.length * rounds)
        const left = Math.ceil(((performance.now() - started) * (1 / done - 1)) / 1_000)
        process.stderr.write(`Round ${round + 1} of ${rounds}, ${row.task} ${row.bytes} B: done, ${left} s left\n`)
      }
  }

  private async measure({ installed, results }: ComparedClient, row: Row): Promise<void> {
    const result = (results[`${row.task} ${row.bytes}`] ??= { samples: [] })
    if (installed === null || result.missing !== undefined) return
    const filled = row.task.startsWith('read') ? this.filled.get(row.bytes) : undefined
    const topic = filled ?? (await newTopic(this.client))
    const { bootstrap, seconds, idempotent } = this.options
    const records = filled === undefined ? 0 : (RECORDS[row.bytes] ?? 0)
    const answer = await runProcess(installed, {
      ...row,
      bootstrap,
      idempotent,
      seconds,
      topic,
      records,
      installed: installed.module,
    })
    if (filled === undefined) await this.client.admin.deleteTopic(topic)
    if ('sample' in answer) return void result.samples.push(answer.sample)
    process.stderr.write(`${installed.title}, ${row.task}: ${answer.error}\n`)
    result.missing = answer.error
  }
}

function runProcess({ driver }: InstalledClient, job: Job): Promise<Answer> {
  // A compile cache would hide the time that a program needs to load the client.
  const { NODE_COMPILE_CACHE: _, ...env } = process.env
  const child = fork(fileURLToPath(new URL(`clients/${driver}.ts`, import.meta.url)), {
    env,
    // Silence the warning that kafkajs causes by setting timers with negative delays.
    execArgv: ['--disable-warning=TimeoutNegativeWarning'],
  })
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      resolve({ error: `no result after ${TIMEOUT_MS / 1_000} s` })
      child.kill('SIGKILL')
    }, TIMEOUT_MS)
    child.once('message', (answer) => resolve(answer as Answer))
    child.once('exit', (code, signal) => {
      clearTimeout(timer)
      resolve({ error: `its process ended with ${signal ?? `exit code ${code}`}` })
    })
    child.send(job)
  })
}
