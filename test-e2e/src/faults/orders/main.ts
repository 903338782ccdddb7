// A group handles orders while its workers and the brokers are killed. Checks whether each order was handled, in order,
// and before its commit. Takes ten minutes.
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { MEMBER_CLIENTS } from './member-clients.ts'
import { orders } from './scenario.ts'

const USAGE = `npm run e2e -- orders [--minutes 10] [--orders 100000] [--client ${MEMBER_CLIENTS.join('|')}]

Three workers handle orders, 10,000 a minute unless --orders gives their number. Meanwhile workers and brokers are killed or paused.`

const cli = faultProgram(USAGE, { minutes: '10', orders: null, client: 'millrace' })
const minutes = cli.positive('minutes')
const count = cli.values.orders === undefined ? Math.ceil(minutes * 10_000) : cli.whole('orders', 1)
await cli.finish(orders({ client: cli.one('client', MEMBER_CLIENTS), count, durationMs: minutes * 60_000 }))
