import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Write } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { JAVA_OPTIONS } from '../../../conformance/clients/java-clients.ts'
import { cached, step } from '../../../conformance/core/install.ts'
import { javaClientJars, python } from '../service-bugs/clients.ts'

export const TOPIC = 'load'
const VALUE = 'x'.repeat(200)

/** The settings that docs/operate/deploy.md recommends. */
const JAVA_TUNING = ['request.timeout.ms=5000', 'socket.connection.setup.timeout.ms=2000']
const LIBRDKAFKA_TUNING = ['socket.timeout.ms=5000', 'socket.connection.setup.timeout.ms=2000']

/** Each function returns the command of a producer, or null for Millrace's, which runs in this process. */
export const CLIENTS = {
  millrace: async (): Promise<null> => null,
  librdkafka,
  java,
  'librdkafka-tuned': async (): Promise<readonly string[]> => [...(await librdkafka()), ...LIBRDKAFKA_TUNING],
  'java-tuned': async (): Promise<readonly string[]> => [...(await java()), ...JAVA_TUNING],
}

function librdkafka(): Promise<readonly string[]> {
  return python(join(import.meta.dirname, 'send.py'))
}

async function java(): Promise<readonly string[]> {
  const [source, jars] = [join(import.meta.dirname, 'Send.java'), javaClientJars().join(delimiter)]
  const classes = await cached('sick-node-java', readFileSync(source, 'utf8'), (target) =>
    step('javac', ['-cp', jars, '-d', target, source]),
  )
  return ['java', ...JAVA_OPTIONS, '-cp', `${classes}${delimiter}${jars}`, 'Send']
}

export interface Sent extends Write {
  readonly partition: number
}

export interface LoadOptions {
  readonly clients: ReadonlyMap<string, readonly string[] | null>
  /** The records per second of each client. */
  readonly rate: number
}

type Records = Map<string, Sent>
type Send = (partition: number, key: string) => void

export const nowUs = (): number => performance.now() * 1_000

function settle(records: Records, key: string, outcome: Write['outcome']): void {
  const sent = records.get(key)
  if (sent?.outcome === 'info') records.set(key, { ...sent, endedUs: nowUs(), outcome })
}

/** An open load: a record's latency counts from the time at which it was due. */
export class Load {
  /** The records of each client by key, and under `end-to-end` those of Millrace's client until they were consumed. */
  readonly records = new Map<string, Records>()
  private readonly bootstrap: string[]
  private readonly partitions: number
  private readonly clients: Client[] = []
  private readonly closing = new AbortController()
  private timer: NodeJS.Timeout | undefined

  constructor(bootstrap: readonly string[], partitions: number) {
    this.bootstrap = [...bootstrap]
    this.partitions = partitions
  }

  start({ clients, rate }: LoadOptions): void {
    const senders = [...clients].map(([name, command]) => {
      const records: Records = new Map()
      this.records.set(name, records)
      return { name, records, send: command === null ? this.ownClient(records) : this.otherClient(command, records) }
    })
    let [count, invokedUs] = [0, nowUs()]
    const sendDue = (): void => {
      for (; invokedUs <= nowUs(); invokedUs += 1_000_000 / rate, count++)
        for (const { name, records, send } of senders) {
          const [partition, key] = [count % this.partitions, `${name}-${count}`]
          records.set(key, { partition, invokedUs, endedUs: Infinity, outcome: 'info' })
          send(partition, key)
        }
      this.timer = setTimeout(sendDue, Math.max(0, invokedUs - nowUs()) / 1_000 + 1)
    }
    sendDue()
  }

  /** Whether all records that were due before this time have an outcome. */
  isSettled(beforeUs: number): boolean {
    return [...this.records.values()].every((records) =>
      [...records.values()].every((sent) => sent.outcome !== 'info' || sent.invokedUs >= beforeUs),
    )
  }

  stop(): void {
    clearTimeout(this.timer)
  }

  /** Reads the keys of the whole topic with a new client. */
  async storedKeys(): Promise<ReadonlySet<string>> {
    const keys = new Set<string>()
    await this.consume({ until: 'end' }, (key) => keys.add(key))
    return keys
  }

  async close(): Promise<void> {
    this.stop()
    this.closing.abort()
    await Promise.allSettled(this.clients.map((client) => client.close({ timeoutMs: 0 })))
  }

  private ownClient(records: Records): Send {
    const consumed: Records = new Map()
    this.records.set('end-to-end', consumed)
    this.consume({}, (key) => settle(consumed, key, 'ok')).catch(this.warn)
    const producer = this.connect().producer()
    return (partition, key) => {
      consumed.set(key, records.get(key) as Sent)
      producer.send({ topic: TOPIC, partition, key, value: VALUE }).then(
        () => settle(records, key, 'ok'),
        () => [records, consumed].forEach((all) => settle(all, key, 'fail')),
      )
    }
  }

  private otherClient([program = '', ...args]: readonly string[], records: Records): Send {
    const { signal } = this.closing
    const child = spawn(program, [...args, `bootstrap.servers=${this.bootstrap.join()}`, TOPIC], {
      stdio: ['pipe', 'pipe', 'ignore'],
      signal,
    })
    child.on('error', this.warn).on('exit', (code) => this.warn(`${program} exited with ${code}`))
    child.stdin.on('error', this.warn)
    createInterface(child.stdout).on('line', (line) => {
      const [key = '', outcome] = line.split(' ')
      settle(records, key, outcome === 'ok' ? 'ok' : 'fail')
    })
    return (partition, key) => void child.stdin.write(`${partition} ${key} ${VALUE}\n`)
  }

  private async consume(options: { readonly until?: 'end' }, onKey: (key: string) => void): Promise<void> {
    const assign = Array.from({ length: this.partitions }, (_, partition) => ({
      topic: TOPIC,
      partition,
      from: 'earliest' as const,
    }))
    for await (const { key } of this.connect().consumer({ assign, ...options }))
      onKey(Buffer.from(key ?? []).toString())
  }

  private connect(): Client {
    const client = createClient({ bootstrap: this.bootstrap })
    this.clients.push(client)
    return client
  }

  private readonly warn = (error: unknown): void => {
    if (!this.closing.signal.aborted) process.stderr.write(`A client failed: ${String(error)}\n`)
  }
}
