// Runs an exactly-once word count with Kafka Streams, while the brokers and the application are killed in turn. Each
// word's count must equal its number of occurrences in the input. Takes some minutes. Needs Java and KAFKA_LIBS.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { KillableProcess } from '@millrace/chaos/process'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- streams [--records 200000] [--kills 3] [--words 1000] [--json]
Needs Java and KAFKA_LIBS=<directory of Apache Kafka's jars, with Kafka Streams>. Kills a broker and the application in turn, each --kills times.`
const { values: options, say } = program(USAGE, {
  records: '200000',
  kills: '3',
  words: '1000',
  json: false,
})

const BATCH = 500
const TIMEOUT_MS = 180_000

/** The Kafka Streams application, with the state on its disk. */
class Application extends KillableProcess {
  private readonly directory = mkdtempSync(join(tmpdir(), 'millrace-streams-'))
  private readonly bootstrap: string
  private readonly libs: string

  constructor(libs: string, bootstrap: readonly string[]) {
    super()
    this.libs = libs
    this.bootstrap = bootstrap.join()
    const source = join(import.meta.dirname, 'WordCount.java')
    const compiled = spawnSync('javac', ['-nowarn', '-d', this.directory, '-cp', `${libs}/*`, source])
    if (compiled.status !== 0) throw new Error(`cannot compile ${source}: ${compiled.stderr.toString()}`)
  }

  start(): void {
    const { directory, libs, bootstrap } = this
    const options = ['-Xmx512m', '-XX:+UseSerialGC', '-cp', `${directory}:${libs}/*`]
    this.spawnWithFiles(
      ['java', ...options, 'WordCount', bootstrap, join(directory, 'state')],
      join(directory, 'output'),
    )
  }

  async end(keep: boolean): Promise<void> {
    await this.kill()
    if (keep) say(`the output of the application is in ${join(this.directory, 'output')}`)
    else rmSync(this.directory, { recursive: true, force: true })
  }
}

/** Spreads the input records evenly over the period of the kills, and counts how often each word was written. */
class Input {
  readonly expected = new Map<string, number>()
  written = 0
  private readonly total: number

  constructor(total: number) {
    this.total = total
  }

  async write(client: Client, overMs: number): Promise<void> {
    const producer = client.producer()
    const startedMs = Date.now()
    while (this.written < this.total) {
      const count = Math.min(BATCH, this.total - this.written)
      const records = Array.from({ length: count }, (_, at) => {
        const word = `word-${((this.written + at) * 7919) % Number(options.words)}`
        return { topic: 'words', key: `${this.written + at}`, value: word }
      })
      await producer.sendAll(records)
      for (const { value } of records) this.expected.set(value, (this.expected.get(value) ?? 0) + 1)
      this.written += count
      await sleep(Math.max(0, startedMs + (this.written / this.total) * overMs - Date.now()))
    }
    await producer.close()
  }
}

/** The last committed count of each word. */
async function countsOf(client: Client): Promise<Map<string, number>> {
  const counts = new Map<string, number>()
  for await (const { key, value } of client.consumer({
    assign: [{ topic: 'counts' }],
    until: 'end',
    committedOnly: true,
  }))
    counts.set(Buffer.from(key ?? []).toString(), Number(Buffer.from(value ?? []).readBigInt64BE()))
  return counts
}

const wrongOf = (expected: ReadonlyMap<string, number>, counts: ReadonlyMap<string, number>): readonly string[] =>
  Array.from(expected, ([word, count]) =>
    counts.get(word) === count ? '' : `${word}: ${counts.get(word)}, not ${count}`,
  ).filter((text) => text !== '')

async function run(libs: string): Promise<boolean> {
  const kills = Number(options.kills)
  const cluster = await startCluster(3, ['offsets.topic.num.partitions=5', 'transaction.state.log.num.partitions=5'])
  const client = createClient({ bootstrap: cluster.bootstrap })
  const application = new Application(libs, cluster.bootstrap)
  let good = false
  try {
    for (const name of ['words', 'counts'])
      await client.admin.createTopic({ name, partitions: 4, replicationFactor: 3 })
    application.start()
    const input = new Input(Number(options.records))
    const writing = input.write(client, kills * 25_000)
    for (let kill = 0; kill < kills; kill++) {
      await sleep(10_000)
      const node = cluster.node((kill % 3) + 1)
      say(`killing broker ${node.id}; ${input.written} records are written`)
      await node.kill('SIGKILL')
      await sleep(3_000)
      await node.start()
      await sleep(7_000)
      say(`killing the application; ${input.written} records are written`)
      await application.kill()
      await sleep(2_000)
      application.start()
    }
    await writing
    say(`${input.written} records are written; waiting for their counts`)
    let wrong: readonly string[] = []
    await waitFor('all counts', TIMEOUT_MS, async () => {
      wrong = wrongOf(input.expected, await countsOf(client))
      return wrong.length === 0 ? true : null
    }).catch(() => say(`wrong counts: ${wrong.slice(0, 10).join('; ')}`))
    good = wrong.length === 0
    const result = { records: input.written, words: input.expected.size, kills: 2 * kills, wrong: wrong.length }
    process.stdout.write(
      options.json ? `${JSON.stringify(result)}\n` : `${result.words} words, ${result.wrong} wrong counts\n`,
    )
  } finally {
    await client.close()
    await application.end(!good)
    await cluster.close({ keep: !good })
  }
  return good
}

const libs = process.env['KAFKA_LIBS'] ?? ''
if (libs === '') {
  process.stderr.write(`KAFKA_LIBS is not set\n${USAGE}\n`)
  process.exitCode = 2
} else process.exitCode = (await run(libs)) ? 0 : 1
