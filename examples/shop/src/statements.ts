// Statements: a streams application that keeps the number and the sum of each account's deposits in the wallet.
import { json } from '@millrace/client'
import { count, streams, sum } from '@millrace/streams'
import { client, variable } from './services/environment.ts'

const app = streams('statements')

// The state is kept by the key of `deposits`, which is the account. It stays right when that topic gets partitions.
app
  .stream('deposits', { value: json<{ cents: number }>() })
  .aggregate('accounts', { deposits: count(), cents: sum((deposit) => deposit.cents) })
  .to('statements')

const worker = await app.run({ client, stateDir: variable('STATE_DIRECTORY') })
process.once('SIGTERM', () => void worker.close())
await worker.finished
await client.close()
