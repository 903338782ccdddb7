// Runs an exactly-once word count with Kafka Streams, while the brokers and the application are killed in turn. Each
// word's count must equal its number of occurrences in the input. Takes some minutes. Needs Java and KAFKA_LIBS.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { text } from '@millrace/client'
import { until } from '../../harness/cluster/cluster-view.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { Load } from '../../harness/trial/load.ts'
import { step } from '../../harness/trial/schedules.ts'

const USAGE = `npm run e2e -- streams [--records 200000] [--kills 3] [--words 1000]
Needs Java and KAFKA_LIBS=<directory of Apache Kafka's jars, with Kafka Streams>. Kills a broker and the application in turn, each --kills times.`
const SETTINGS = ['offsets.topic.num.partitions=5', 'transaction.state.log.num.partitions=5']
const SECONDS_PER_ROUND = 25

const cli = faultProgram(USAGE, { records: '200000', kills: '3', words: '1000' })
const [count, kills, words] = [cli.whole('records', 1), cli.whole('kills', 1), cli.whole('words', 1)]
const wordOf = (number: number): string => `word-${(number * 7919) % words}`
const libs = process.env['KAFKA_LIBS'] ?? ''
if (libs === '') throw new Error('the jars of Apache Kafka are missing: run `npm run setup -- kafka`')

await cli.finish(async (stage) => {
  const { cluster, client } = await stage.open(prepareCluster(3, SETTINGS))
  const { directory, bootstrap } = cluster
  await client.admin.createTopics(['words', 'counts'].map((name) => ({ name, partitions: 4, replicationFactor: 3 })))
  execFileSync('javac', ['-nowarn', '-d', directory, '-cp', `${libs}/*`, join(import.meta.dirname, 'WordCount.java')])
  const java = ['java', '-Xmx512m', '-XX:+UseSerialGC', '-cp', `${directory}:${libs}/*`]
  await stage.startWorker([...java, 'WordCount', bootstrap.join(), join(directory, 'state')])
  const producer = client.producer()
  const load = new Load(stage, { count, rate: count / (kills * SECONDS_PER_ROUND) }, (number) =>
    producer.send({ topic: 'words', key: String(number), value: wordOf(number) }),
  )
  /** The last committed count of each word. */
  const counts = new Map<string | null, number>()
  stage.follow(client.consumer({ assign: [{ topic: 'counts' }], key: text, committedOnly: true }), ({ key, value }) =>
    counts.set(key, Number(Buffer.from(value ?? []).readBigInt64BE())),
  )
  return {
    progress: () => load.acknowledged.length,
    schedule: Array.from({ length: kills }, (_, kill) => [
      step({ kind: 'kill', nodes: [(kill % 3) + 1], fromMs: 10_000, forMs: 3_000 }),
      step({ kind: 'kill', workers: [0], fromMs: 7_000, forMs: 2_000 }),
    ]).flat(),
    async check() {
      await load.ended.then(() => load.stop())
      const expected = [...Map.groupBy(load.acknowledged, wordOf)]
      const findWrong = (): string[] =>
        expected.flatMap(([word, { length }]) =>
          counts.get(word) === length ? [] : `${word}: ${counts.get(word)}, not ${length}`,
        )
      await until('all counts', 180_000, () => findWrong().length === 0, 500).catch(() => {})
      stage.report({ 'wrong-count': findWrong(), 'write-failed': load.failures })
      return { records: load.acknowledged.length, words: expected.length }
    },
  }
})
