// Compares authorization in Millrace and in Apache Kafka with its StandardAuthorizer: every API under every set of
// ACLs. Takes some minutes. Needs Linux, Java and KAFKA_LIBS.
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { NodeProgram } from '@millrace/chaos'
import { type Answers, answersOf, PROPERTIES, report } from '../../../../packages/node/testing/test/access/matrix.ts'
import { REQUESTS } from '../../../../packages/node/testing/test/access/requests.ts'
import { RULE_SETS } from '../../../../packages/node/testing/test/access/rules.ts'
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { program } from '../../harness/program.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { progress } from '../../harness/report/benchmark.ts'

const USAGE = `npm run e2e -- access [--record]
Sends each request under each set of ACLs to Apache Kafka and Millrace, and prints where their responses differ. Needs Linux, Java, and KAFKA_LIBS=<directory of Apache Kafka's jars>. --record writes the responses of Apache Kafka for the quick test of packages/node/testing.`
const RECORDED = fileURLToPath(new URL('../../../../packages/node/testing/test/access/kafka.txt', import.meta.url))

const ALL = REQUESTS.length * RULE_SETS.length
const PROGRESS_STEP = 1000

async function ask(name: string, program: NodeProgram): Promise<Answers> {
  const own = ['offsets.topic.replication.factor=1', 'transaction.state.log.replication.factor=1']
  const few = ['offsets.topic.num.partitions=1', 'transaction.state.log.num.partitions=1']
  const lines = [...own, ...few, 'transaction.state.log.min.isr=1']
  for (const setting of ['num.partitions', 'replication.factor', 'min.isr'])
    lines.push(`share.coordinator.state.topic.${setting}=1`)
  for (const [key, value] of Object.entries(PROPERTIES)) lines.push(`${key}=${value}`)
  await using cluster = await startCluster(1, lines, program)
  let count = 0
  const answered = (): void => {
    if (++count % PROGRESS_STEP === 0 || count === ALL) progress(`${name}: ${count} of ${ALL} answers`)
  }
  return await answersOf(cluster.node(1).port, { answered })
}

/** Prints where the responses differ. Returns the number of compared responses and of differences. */
function compare(kafka: Answers, millrace: Answers): { readonly compared: number; readonly different: number } {
  let compared = 0
  let different = 0
  for (const [rules, answers] of kafka)
    for (const [request, expected] of answers) {
      compared++
      const actual = millrace.get(rules)?.get(request)
      if (actual === expected) continue
      different++
      process.stdout.write(`${request}, ${rules}:\n  Apache Kafka ${expected}\n  Millrace     ${actual}\n`)
    }
  return { compared, different }
}

/** Returns the exit code. */
async function main(records: boolean): Promise<number> {
  const asked = [ask('Apache Kafka', apacheKafka()), ask('Millrace', MILLRACE)] as const
  // Wait for both, so that each system stops its node even if the other fails.
  await Promise.allSettled(asked)
  const [kafka, millrace] = await Promise.all(asked)
  if (records) writeFileSync(RECORDED, report(new Map([...kafka].filter(([rules]) => !rules.startsWith('deny')))))
  const { compared, different } = compare(kafka, millrace)
  const outcome = different === 0 ? 'all equal' : `${different} different`
  process.stdout.write(
    `${compared} responses compared (${REQUESTS.length} requests under ${RULE_SETS.length} sets of ACLs): ${outcome}\n`,
  )
  return different === 0 ? 0 : 1
}

process.exitCode = await main(program(USAGE, { record: false }).values.record)
