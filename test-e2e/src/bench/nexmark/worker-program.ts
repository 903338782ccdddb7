// Runs a query of NEXMark as `Nexmark.java` does. Arguments: APPLICATION QUERY STATE_FOLDER BOOTSTRAP
import { streams } from '@millrace/streams'
import { QUERIES } from '../../../../packages/sdk/streams/test/nexmark/queries.ts'

const [, , name = '', query = '', stateDir = '', bootstrap = ''] = process.argv
const app = streams(name)
QUERIES[query]?.(app)
await app.run({ brokers: [bootstrap], stateDir })
process.stdout.write('running\n')
