// Counts orders in windows and joins them with payments, while workers and brokers are killed. The results must match
// the results of a run without faults. Takes some minutes.
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { streamsFaults } from './scenario.ts'

const USAGE = `npm run e2e -- streams-faults [--records 1000000] [--kills 20]

Two workers read the records twice: undisturbed, and while processes are killed, as determined by the seed. The kills are spread evenly over the records.`

const cli = faultProgram(USAGE, { records: '1000000', kills: '20' })
await cli.finish(streamsFaults({ records: cli.whole('records', 2), kills: cli.whole('kills', 1) }))
