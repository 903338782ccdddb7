// Kills, stops and adds consumers at random while records are written. Compares the records read with those written,
// and reports the cause and duration of each rebalance.
// Takes three minutes.
import { Draw } from '@millrace/base'
import type { Mix } from '@millrace/chaos'
import { SeededRandom } from '@millrace/runtime'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { custom } from '../../harness/trial/schedules.ts'
import { MEMBER_CLIENTS } from '../orders/member-clients.ts'
import type { OrderGroup } from '../orders/order-group.ts'
import { rebalances } from './scenario.ts'

const USAGE = `npm run e2e -- rebalance [--seconds 180] [--members 10] [--partitions 30] [--rate 600] [--client ${MEMBER_CLIENTS.join('|')}]`
const cli = faultProgram(USAGE, { seconds: '180', members: '10', partitions: '30', rate: '600', client: 'kafkajs' })
const members = cli.whole('members', 1)

/** Keeps the size of the group between half its initial size, and that size plus two. */
function* schedule(group: OrderGroup): Generator<Mix> {
  for (const draw = new Draw(new SeededRandom(`members ${cli.seed}`)); ;) {
    const { running } = group
    const mayEnd = running.length > Math.max(1, members / 2)
    const action = draw.weighted({ ...(mayEnd && { kill: 35, stop: 15 }), add: running.length < members + 2 ? 50 : 0 })
    const { process, clientId } = draw.pick(running)
    const change =
      action === 'add'
        ? custom('add a member', async () => (await group.join()).process.running)
        : custom(`${action} ${clientId}`, () => process[action]().then(() => !process.running))
    yield { ...change, lengthMs: draw.between(2_000, 10_000) }
  }
}

const size = { members, partitions: cli.whole('partitions', members), rate: cli.positive('rate') }
const durationMs = cli.positive('seconds') * 1_000
await cli.finish(rebalances({ ...size, client: cli.one('client', MEMBER_CLIENTS), schedule, durationMs }))
