import { ErrorCode } from '@millrace/base'
import { HeartbeatApi, JoinGroupApi, LeaveGroupApi, SyncGroupApi } from '@millrace/protocol'
import { action, type Action, waitingAction } from '../action.ts'
import type { ClassicMember, Fixture } from '../scene.ts'
import { subscription } from './subscription.ts'

const SLOT = [0, 1, 2, 3] as const
const MINUTE_MS = 60_000

/** Which member ID to send: the current one, the previous one or none. */
export const IDENTITY = ['present', 'present', 'present', 'present', 'present', 'present', 'before', 'none'] as const
export const GENERATION = ['present', 'present', 'present', 'present', 'present', 'present', 'before', 'none'] as const

export function memberId({ id, before }: ClassicMember, which: (typeof IDENTITY)[number]): string {
  return which === 'present' ? id : which === 'before' ? before : ''
}

export function generationOf({ generation }: ClassicMember, which: (typeof GENERATION)[number]): number {
  return which === 'present' ? generation : which === 'before' ? Math.max(generation - 1, -1) : -1
}

const join = waitingAction(
  {
    slot: SLOT,
    id: IDENTITY,
    version: [9, 9, 9, 5, 3],
    topics: ['t', 't', 't', 't,u'],
    protocols: ['range', 'range', 'range', 'range,other', 'other'],
  },
  async (fixture, { slot, id, version, topics, protocols }) => {
    const member = fixture.members[slot] as ClassicMember
    if (member.isWaiting) return 'is waiting'
    const metadata = subscription(topics.split(',').map((name) => fixture.nameOf(name)))
    const request = {
      groupId: fixture.group,
      sessionTimeoutMs: MINUTE_MS,
      rebalanceTimeoutMs: MINUTE_MS,
      memberId: memberId(member, id),
      groupInstanceId: version >= 5 ? member.instance : null,
      protocolType: 'consumer',
      protocols: protocols.split(',').map((name) => ({ name, metadata })),
      reason: null,
    }
    const answer = await whileWaiting(member, fixture.ask(JoinGroupApi, version, request, lane(fixture, member)))
    learn(fixture, member, answer)
    return answer
  },
)

const PROTOCOL = ['present', 'present', 'present', 'present', 'present', 'unknown'] as const

const sync = waitingAction(
  { slot: SLOT, generation: GENERATION, id: IDENTITY, protocol: PROTOCOL },
  async (fixture, chosen) => {
    const member = fixture.members[chosen.slot] as ClassicMember
    if (member.isWaiting) return 'is waiting'
    const isLeader = member.id !== '' && member.id === fixture.leader
    const request = {
      groupId: fixture.group,
      generationId: generationOf(member, chosen.generation),
      memberId: memberId(member, chosen.id),
      groupInstanceId: member.instance,
      protocolType: 'consumer',
      protocolName: chosen.protocol === 'present' ? fixture.protocol : chosen.protocol,
      assignments: isLeader
        ? fixture.joined.map((joinedId) => ({ memberId: joinedId, assignment: assignmentFor(fixture, joinedId) }))
        : [],
    }
    return whileWaiting(member, fixture.ask(SyncGroupApi, 5, request, lane(fixture, member)))
  },
)

const heartbeat = action({ slot: SLOT, generation: GENERATION, id: IDENTITY }, (fixture, { slot, generation, id }) => {
  const member = fixture.members[slot] as ClassicMember
  return fixture.ask(HeartbeatApi, 4, {
    groupId: fixture.group,
    generationId: generationOf(member, generation),
    memberId: memberId(member, id),
    groupInstanceId: member.instance,
  })
})

const leave = action({ slot: SLOT, id: IDENTITY, version: [5, 5, 2] }, async (fixture, { slot, id, version }) => {
  const member = fixture.members[slot] as ClassicMember
  const others = fixture.members.filter((other) => other !== member && other.id !== '')
  if (others.length > 1 && !others.some((other) => other.id === fixture.leader))
    return 'chance would choose the next leader'
  const leaving = memberId(member, id)
  const members = [{ memberId: leaving, groupInstanceId: member.instance, reason: null }]
  const request = version < 3 ? { memberId: leaving, members: [] } : { memberId: '', members }
  const answer = await fixture.ask(LeaveGroupApi, version, { groupId: fixture.group, ...request })
  const isGone = answer.errorCode === 0 && answer.members.every(({ errorCode }) => errorCode === 0)
  if (isGone && member.id === fixture.leader) fixture.leader = others[0]?.id ?? ''
  return answer
})

export const CLASSIC_GROUP: Readonly<Record<string, Action>> = { join, sync, heartbeat, leave }

function lane({ group }: Fixture, { slot }: ClassicMember) {
  return { to: { group }, lane: `member ${slot}` }
}

async function whileWaiting<R>(member: ClassicMember, answer: Promise<R>): Promise<R> {
  member.isWaiting = true
  try {
    return await answer
  } finally {
    member.isWaiting = false
  }
}

interface Joined {
  readonly errorCode: number
  readonly generationId: number
  readonly memberId: string
  readonly leader: string
  readonly protocolName: string | null
  readonly members: readonly { readonly memberId: string }[]
}

function learn(fixture: Fixture, member: ClassicMember, answer: Joined): void {
  const { errorCode, memberId: id } = answer
  const hasId = errorCode === ErrorCode.NONE || errorCode === ErrorCode.MEMBER_ID_REQUIRED
  const isLost = errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.FENCED_INSTANCE_ID
  if ((hasId || isLost) && id !== member.id) {
    member.before = member.id
    member.id = hasId ? id : ''
    fixture.labels.name(member.id, `m${member.slot}`)
  }
  if (errorCode !== ErrorCode.NONE) return
  member.generation = answer.generationId
  fixture.leader = answer.leader
  fixture.protocol = answer.protocolName ?? ''
  if (answer.members.length > 0) fixture.joined = answer.members.map((entry) => entry.memberId)
}

/** Returns a dummy assignment. The coordinator does not parse it. */
function assignmentFor(fixture: Fixture, id: string): Uint8Array {
  return Buffer.from(`for:${fixture.members.find((member) => member.id === id)?.slot ?? 'another'}`)
}
