// Kills brokers and the S3 server while producers write to tiered topics. Checks that no acknowledged record is lost,
// and that the bucket has exactly the objects listed in the manifests. Takes six minutes, and needs the S3 server.
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { tieredFaults } from './scenario.ts'

const USAGE = `npm run e2e -- tiered-faults [--seconds 300]

The seed determines which of the three brokers and the S3 server get SIGKILL, when, and for how long.
Each fault also waits for an upload since the last one, so a busy machine gets fewer faults. Worker 0 is the S3 server.`

const cli = faultProgram(USAGE, { seconds: '300' })
await cli.finish(tieredFaults({ durationMs: 1_000 * cli.whole('seconds', 15) }))
