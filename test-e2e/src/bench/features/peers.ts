// The peers and floors that several suites share.
import { DatabaseSync } from 'node:sqlite'
import type { Peer, Trial } from './case.ts'
import { countLines, linesOf, type Site } from './site.ts'

/** How often a trial reads its topic if it does nothing else. */
export const READS = 3

/** Writes the orders to a file, each as its key, a tab and its value. */
export function keyedLines({ site, n }: Trial): string {
  return site.file(
    site
      .records(n)
      .map(({ key, value }) => `${key}\t${value}\n`)
      .join(''),
  )
}

/** Reads a topic with kcat, and returns the path of its output. */
export function kcatRead(site: Site, topic: string, ...options: readonly string[]): Promise<string> {
  return site.kcat(
    '-C',
    '-e',
    '-t',
    topic,
    '-X',
    'fetch.wait.max.ms=10',
    '-X',
    'queued.min.messages=1000000',
    ...options,
  )
}

export function kcatProducing(codec = 'none'): Peer {
  return {
    name: 'kcat',
    async run(trial) {
      const { site, timed } = trial
      const [topic, file] = [await site.topic(), keyedLines(trial)]
      await timed(() =>
        site.kcat('-P', '-t', topic, '-K', '\t', '-z', codec, '-X', 'enable.idempotence=true', '-l', file),
      )
      return site.end(topic)
    },
  }
}

export function kcatConsuming(input = ({ site, n }: Trial) => site.input(n), ...options: readonly string[]): Peer {
  return {
    name: 'kcat reading',
    async run(trial) {
      const topic = await input(trial)
      return countLines(await trial.timed(() => kcatRead(trial.site, topic, ...options), READS))
    },
  }
}

/** The floor of a feature that reads each record and writes it again. */
export const KCAT_COPYING: Peer = {
  name: 'kcat reading and writing',
  run: async (trial) => Math.min(await kcatConsuming().run(trial), await kcatProducing().run(trial)),
}

/** The floor of a request that the node must store before it answers. */
export const LONE_SEND: Peer = {
  name: 'a lone send',
  async run({ site, n, timed }) {
    const topic = await site.topic()
    await using producer = site.client.producer()
    await timed(async () => {
      for (const record of site.records(n)) await producer.send({ topic, ...record })
    })
    return site.end(topic)
  },
}

/** Reads topics with kcat into tables of SQLite that have the columns `key` and `value`. */
export async function loadIntoSqlite(site: Site, topics: readonly string[]): Promise<DatabaseSync> {
  const database = new DatabaseSync(':memory:')
  for (const topic of topics) {
    database.exec(`create table ${topic} (key text, value text); begin`)
    const insert = database.prepare(`insert into ${topic} values (?, ?)`)
    for (const line of linesOf(await kcatRead(site, topic, '-K', '\t'))) insert.run(...line.split('\t'))
    database.exec('commit')
  }
  return database
}
