// Runs writers against three schema registries, while the registries and the brokers are killed or paused. Checks that
// no schema ID is assigned twice and no schema is lost. Takes five minutes. The --kafka option needs KAFKA_LIBS.
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { registries } from './scenario.ts'

const USAGE = `npm run e2e -- registries [--minutes 5] [--kafka]

Six writers register, delete and look up schemas of all languages by HTTP, at any of the three registries. Each knows what must be in its subjects. At the end
all registries must have the same contents, also one that starts only then. --kafka lets them use a cluster of Apache Kafka.`

const cli = faultProgram(USAGE, { minutes: '5', kafka: false })
const program = cli.values.kafka ? apacheKafka() : MILLRACE
await cli.finish(registries({ durationMs: cli.positive('minutes') * 60_000, program }))
