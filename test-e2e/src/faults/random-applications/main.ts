// Runs random applications that write to databases and migrate their schemas, while Connect workers, brokers, the
// database and an S3 server fail. Afterwards, the topics and the sinks must match the source database. Takes a quarter
// of an hour. Needs the test servers.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { DATABASES } from '../../harness/databases/connection.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { DISTURBANCES, PHASES, randomApplications } from './scenario.ts'

const USAGE = `npm run e2e -- random-applications [--database ${DATABASES.join('|')}] [--seed 1] [--minutes 10]

Applications that are drawn from seeds write and migrate tables of a real database. A source reads them, and a JDBC sink writes a second database. Meanwhile two
workers are killed and paused, the database, the brokers and an S3 server are killed, and the connectors are paused, stopped and reconfigured. After each act the records of each topic, applied
in order, and the tables of the sink must give the rows of the source. Locks and timing decide what happens first, so a seed repeats its habits, not each step.
OpenSearch also indexes one table, and one row is too large until its topic's limit is raised.
Each fault also hits ledgers, whose every change must reach topics, files in S3 and tables in order. Half of the rounds write exactly once.

  --minutes N        no act begins after this time, unless --hits needs it
  --faults LIST      of ${DISTURBANCES.join(', ')} (all)
  --hits N           how often in a round each of them must interrupt a snapshot, a stream of changes and a multipart upload (1)
  --checkout DIR     runs the workers and connectors of another checkout
  --patience N       seconds for which a difference must stay the same before it is reported (180); they pass more slowly on a busy machine
  --out DIR          receives statements, logs, topics and tables of each application with a difference (.cache/random-applications)`

const out = join('.cache', 'random-applications')
const cli = faultProgram(USAGE, {
  database: 'postgres',
  seed: '1',
  minutes: '10',
  faults: null,
  hits: '1',
  checkout: null,
  patience: '180',
  out,
})
const checkout = cli.values.checkout === undefined ? undefined : resolve(cli.values.checkout)
if (checkout !== undefined && !existsSync(join(checkout, 'packages/cli/node_modules')))
  throw new Error(`--checkout ${checkout}: use a checkout of Millrace whose dependencies are installed`)
await cli.finish(
  randomApplications({
    database: cli.one('database', DATABASES),
    applications: 3,
    acts: 3,
    forMs: cli.positive('minutes') * 60_000,
    checkout,
    hasSearch: true,
    nodes: 3,
    workers: 2,
    disturbances: cli.some('faults', DISTURBANCES),
    hits: cli.whole('hits', 0),
    phases: PHASES,
    steps: 120,
    scale: 1,
    stableMs: 1_000 * cli.whole('patience', 1),
    out: cli.values.out,
  }),
)
