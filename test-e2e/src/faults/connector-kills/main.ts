// Kills a Connect worker, databases, brokers and an S3 server while connectors are running. Checks that every committed
// change arrives, and that each row's changes arrive in order. Takes a minute or more for each of 80 rounds. Needs the
// test servers.
import { DATABASES } from '../../harness/databases/connection.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { connectorKills, PARTS, PHASES } from './scenario.ts'

const USAGE = `npm run e2e -- connector-kills [--rounds 20] [--part ${PARTS.join('|')}] [--databases postgres,mariadb]

Changes of databases (${DATABASES.join(', ')}) go through three brokers into files in S3 and into other tables: by the log of the database, and by query.
In each round one part is killed with SIGKILL, at a random moment of a snapshot, of a stream of changes and of a multipart upload, which all run at the
same time. Then the topics, the files and the tables are compared with what the databases have committed. Half of the rounds write exactly once. --part can be
given several times.`

const cli = faultProgram(USAGE, { rounds: '20', part: [...PARTS], databases: 'postgres,mariadb', seed: '1' })
const rounds = Math.ceil(cli.whole('rounds', 1) / 2)
const options = { databases: cli.some('databases', DATABASES), parts: cli.some('part', PARTS), rounds, phases: PHASES }
await cli.finish(...[false, true].map((isExact) => connectorKills({ ...options, isExact, pauseMs: 50 })))
