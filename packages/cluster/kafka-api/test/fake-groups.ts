import { ErrorCode } from '@millrace/base'
import type { GroupCall, Groups, ListedGroups } from '@millrace/broker'
import type { GroupRequest, GroupView, Reply } from '@millrace/groups'
import { harness } from './harness.ts'
import type { Harness, HarnessOptions, TestClient } from './harness.ts'

type Kind = GroupRequest['kind']
type Of<K extends Kind> = Extract<GroupRequest, { kind: K }>

/** Records the requests to the coordinator; the test responds to them. */
export class FakeGroups implements Groups {
  readonly asked: GroupRequest[] = []
  listed: ListedGroups | ErrorCode = []
  error: ErrorCode = ErrorCode.NONE
  dropped = 0
  starting = false
  hasShareState = true
  /** The view that this broker returns for any group id. */
  group: GroupView | null = null

  submit<R>(call: GroupCall<R>): () => void {
    if (this.error === ErrorCode.NONE) this.asked.push(call.request((response) => call.completed(response)))
    else call.failed(this.error)
    return () => void this.dropped++
  }

  submitInTransaction<R>(call: GroupCall<R>): () => void {
    return this.submit(call)
  }

  isStarting(): boolean {
    return this.starting
  }

  prepareShareState(): boolean {
    return this.hasShareState
  }

  partitionOf(): number {
    return 17
  }

  coordinatorPartition(): null {
    return null
  }

  list(): ListedGroups | ErrorCode {
    return this.listed
  }

  view(): GroupView | ErrorCode {
    return this.group ?? ErrorCode.NOT_COORDINATOR
  }

  views(): [] {
    return []
  }

  /** Takes the oldest unanswered request, which must be of this kind. */
  next<K extends Kind>(kind: K): Of<K> {
    const asked = this.asked.shift()
    if (asked?.kind !== kind) throw new Error(`asked for ${asked?.kind}, not ${kind}`)
    return asked as Of<K>
  }

  answer<K extends Kind>(kind: K, response: Parameters<Of<K>['reply']>[0]): Of<K> {
    const asked = this.next(kind)
    const reply = asked.reply as Reply<typeof response>
    reply(response)
    return asked
  }
}

export interface GroupHarness extends Harness {
  readonly groups: FakeGroups
  readonly client: TestClient
}

/** Creates a listener with the topic `t` and a fake group coordinator that the test controls. */
export function groupHarness(options: HarnessOptions = {}): GroupHarness {
  const parts = harness(options)
  const groups = new FakeGroups()
  parts.broker.groups = groups
  parts.broker.topic('t', 3)
  return { ...parts, groups, client: parts.connect() }
}

/** The result of a successful coordinator request. */
export const OK = { error: ErrorCode.NONE }

export const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text))

/** Builds a JoinGroup request with a subscription of the given size. */
export function joinRequest(groupId: string, memberId: string, subscriptionBytes: number) {
  const protocols = [{ name: 'range', metadata: new Uint8Array(subscriptionBytes) }]
  const times = { sessionTimeoutMs: 45_000, rebalanceTimeoutMs: 300_000 }
  return { groupId, memberId, groupInstanceId: null, protocolType: 'consumer', protocols, reason: null, ...times }
}

export const NOT_JOINED = {
  error: ErrorCode.REBALANCE_IN_PROGRESS,
  generation: -1,
  protocolType: null,
  protocolName: null,
  leader: '',
  skipAssignment: false,
  memberId: '',
  members: [],
}
