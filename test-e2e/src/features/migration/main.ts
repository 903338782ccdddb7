// Migrates topics and their groups from Apache Kafka to Millrace with the commands of the manual, while third-party
// clients write and read. Takes some minutes. Needs Java, kcat and KAFKA_LIBS.
import { spawnSync } from 'node:child_process'
import { hasKafka } from '../../harness/cluster/clients/kafka-tools.ts'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { exitWith, program } from '../../harness/program.ts'
import { startClusters } from './clusters.ts'
import { RETENTION_HOURS } from './contents.ts'
import { loseSite } from './lost-site.ts'
import { Migration } from './move.ts'
import { compareSpeed } from './speed.ts'
import { ZooKeeper } from './zookeeper.ts'

const USAGE = `npm run e2e -- migration [--records 2000000] [--back] [--kills] [--seed 1] [--quota BYTES] [--zookeeper VERSION] [--json]
npm run e2e -- migration --speed [--records 2000000]
npm run e2e -- migration --lost-site [--seconds 20]

Three brokers of Apache Kafka have topics that are deleted by time, compacted, written in transactions, or both. Producers and consumers of Java, librdkafka and kafkajs
work with them, and move to three nodes of Millrace. Then each record must be there once, and each group must have read it once. --back also takes the way back,
before and after the promotion. --kills kills brokers on both sides during the copy, the promotion and the rollback, and commands, which are then retried.
--quota gives the copy and the commands a consumer_byte_rate at the source, and fails unless both are throttled. --zookeeper takes this version of Apache Kafka,
such as 3.9.1, with ZooKeeper as the source, and also moves a SCRAM user. Maven downloads it the first time.
--speed compares the copy with MirrorMaker 2. --lost-site kills a whole cluster of Millrace that another one copies, and compares what was lost with what is printed.
--nodes 1 gives each cluster one node, for small machines. Needs Java, kcat and KAFKA_LIBS=<directory of Kafka's jars>. MILLRACE_KEEP=1 keeps the files and logs of the nodes.`

const KAFKA = [
  'log.cleaner.backoff.ms=1000',
  'group.initial.rebalance.delay.ms=0',
  `log.retention.hours=${RETENTION_HOURS}`,
]

const { values, say, whole } = program(USAGE, {
  records: '2000000',
  nodes: '3',
  back: false,
  kills: false,
  seed: '1',
  quota: '0',
  zookeeper: null,
  json: false,
  speed: false,
  'lost-site': false,
  seconds: '20',
})

async function main(): Promise<boolean> {
  const nodes = whole('nodes', 1)
  if (values['lost-site']) return loseSite({ seconds: whole('seconds', 1), nodes }, say)
  if (!hasKafka) {
    say('skipped: needs Java and the jars of Apache Kafka. To get them: npm run setup -- kafka')
    return false
  }
  if (values.speed) return compareSpeed({ records: whole('records', 1), nodes }, say)
  if (spawnSync('kcat', ['-V']).status !== 0) {
    say('skipped: needs kcat. To get it: npm run setup -- programs')
    return false
  }
  // A broker that was killed cannot start again until its session in ZooKeeper has expired.
  if (values.kills && values.zookeeper !== undefined) throw new Error('--kills does not work with --zookeeper')
  const quota = whole('quota', 0)
  await using zooKeeper = values.zookeeper === undefined ? null : await ZooKeeper.start(values.zookeeper)
  const options = { records: whole('records', 1), kills: values.kills, back: values.back, seed: whole('seed', 0) }
  await using clusters = await startClusters({
    sourceNodes: nodes,
    targetNodes: nodes,
    program: zooKeeper?.broker ?? apacheKafka({ isShort: quota > 0 }),
    lines: KAFKA,
  })
  await using move = new Migration({ ...clusters, ...options, quota, zooKeeper, say })
  const { problems, ...figures } = await move.run()
  for (const problem of problems) say(`WRONG ${problem}`)
  if (values.json) process.stdout.write(`${JSON.stringify({ ...figures, problems })}\n`)
  say(
    problems.length === 0
      ? 'each record is there once, and each group has read it once'
      : `${problems.length} problems`,
  )
  return problems.length === 0
}

await exitWith(main())
