// Tests what a new coordinator recovers of a classic group.
import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { subscription } from '../consumer-bytes.ts'
import type { JoinGroupResponse } from '../shapes.ts'
import { ShardHarness } from '../shard-harness.ts'

const { NONE, REBALANCE_IN_PROGRESS, FENCED_INSTANCE_ID, UNKNOWN_MEMBER_ID } = ErrorCode
const groupInstanceId = 'pod-0'

function withStaticMember(): { harness: ShardHarness; first: JoinGroupResponse } {
  const harness = new ShardHarness()
  const [first] = harness.stable(1, { groupInstanceId }) as [JoinGroupResponse]
  return { harness, first }
}

test.each([
  ['restarted', () => {}],
  ['was removed and came back', (harness: ShardHarness) => harness.leave({ groupInstanceId })],
])('a static member that %s during a rebalance joins again, and its former process stays fenced', (_, before) => {
  const { harness, first } = withStaticMember()
  const other = harness.join({ groupInstanceId: 'pod-1' })
  before(harness)
  const asked = harness.join({ groupInstanceId })
  if (asked.waits) harness.join({ groupInstanceId: 'pod-1', memberId: other.response.memberId })
  const restarted = asked.response
  expect(restarted.error).toBe(NONE)
  harness.reload()
  expect(harness.sync({ ...restarted, groupInstanceId }).response.error).toBe(REBALANCE_IN_PROGRESS)
  expect(harness.heartbeat({ ...first, groupInstanceId })).toBe(FENCED_INSTANCE_ID)
  const again = harness.join({ groupInstanceId, memberId: restarted.memberId })
  harness.join({ groupInstanceId: 'pod-1', memberId: other.response.memberId })
  expect(again.response).toMatchObject({ error: NONE, generation: restarted.generation + 1 })
})

test('the remaining members do not wait for a member that has left', () => {
  const harness = new ShardHarness()
  const [staying, leaving] = harness.stable(2) as [JoinGroupResponse, JoinGroupResponse]
  harness.leave({ memberId: leaving.memberId })
  harness.reload()
  expect(harness.heartbeat(leaving)).toBe(UNKNOWN_MEMBER_ID)
  expect(harness.heartbeat(staying)).toBe(REBALANCE_IN_PROGRESS)
  expect(harness.join({ memberId: staying.memberId }).response.error).toBe(NONE)
})

test('a group that shuts down does not write a record for each member', () => {
  const harness = new ShardHarness()
  const members = harness.stable(5)
  const before = harness.log.length
  for (const { memberId } of members) harness.leave({ memberId })
  expect(harness.log.length - before).toBe(2)
})

test('a member may join with an assignor that the others support, but have not chosen', () => {
  const harness = new ShardHarness()
  const [range, sticky] = ['range', 'cooperative-sticky'].map((name) => ({ name, metadata: subscription(['t']) }))
  const protocols = [range, sticky].filter((protocol) => protocol !== undefined)
  const [first] = harness.stable(1, { protocols }) as [JoinGroupResponse]
  harness.reload()
  const joining = harness.joinNew({ protocols: protocols.slice(1) })
  harness.join({ memberId: first.memberId, protocols })
  expect(joining.response).toMatchObject({ error: NONE, protocolName: 'cooperative-sticky' })
})
