import type { Reply, Uuid } from '@millrace/base'
import type { ConsumerHeartbeatResponse, ShareOutcome, ShareStateRound } from '../../src/index.ts'
import { groupsConfig } from '../consumer/harness.ts'
import { type Asked, ShardHarness } from '../shard-harness.ts'

/** The share group `g`, and a fake store of start offsets. Changes wait in `rounds` until the test applies them. */
export class ShareWorld {
  readonly rounds: ShareStateRound[] = []
  /** Start offsets by `topicId:partition`. */
  readonly store = new Map<string, number>()
  readonly epochs = new Map<string, number>()
  readonly harness = new ShardHarness({
    share: {
      ...groupsConfig().share,
      maxSize: 4,
      states: { isAvailable: () => true, change: (round) => void this.rounds.push(round) },
    },
  })

  /**
   * Sends a heartbeat. By default, it joins the group if `topicNames` is given, and otherwise keeps the member alive.
   */
  beat(memberId: string, topicNames: readonly string[] | null, epoch?: number): ConsumerHeartbeatResponse {
    const memberEpoch = epoch ?? (topicNames === null ? (this.epochs.get(memberId) ?? 1) : 0)
    const fields = { groupId: 'g', memberId, memberEpoch, topicNames, rackId: null, clientId: 'c', clientHost: '/h' }
    const { response } = this.harness.ask<ConsumerHeartbeatResponse>((reply) => ({
      kind: 'shareHeartbeat',
      ...fields,
      reply,
    }))
    if (response.error === 0) this.epochs.set(memberId, response.memberEpoch)
    return response
  }

  change(what: string, topicId: Uuid, startOffset = 0): Asked<Pick<ShareOutcome, 'error'>> {
    return this.harness.ask((reply: Reply<Pick<ShareOutcome, 'error'>>) => {
      if (what === 'delete-group') return { kind: 'deleteGroup', groupId: 'g', reply }
      if (what === 'delete-offsets') return { kind: 'deleteShareOffsets', groupId: 'g', topicIds: [topicId], reply }
      return {
        kind: 'resetShareOffsets',
        groupId: 'g',
        topics: [{ topicId, offsets: [{ partition: 0, startOffset }] }],
        reply,
      }
    })
  }

  /** Ends the oldest round. A round can be applied and still report a failure. */
  endRound({ isApplied = true, fails = false } = {}): void {
    const round = this.rounds.shift()
    if (round === undefined) return
    for (const { action, topicId, partition, startOffset } of isApplied ? round.changes : []) {
      const key = `${topicId}:${partition}`
      if (action === 'delete') this.store.delete(key)
      else if (action === 'reset' || !this.store.has(key)) this.store.set(key, startOffset)
    }
    const failed = new Set(fails ? round.changes.map(({ topicId }) => topicId) : [])
    this.harness.took(this.harness.shard.shareRoundEnded(round, failed, this.harness.nowMs))
  }
}
