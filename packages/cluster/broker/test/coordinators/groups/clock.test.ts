import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import type { OffsetCommitResponse, OffsetFetchResponse } from '@millrace/groups'
import { testWorld } from '@millrace/sim-world'
import { describe, expect, test } from 'vitest'
import { GroupCoordinator } from '../../../src/coordinators/groups/group-coordinator.ts'
import type { GroupCall } from '../../../src/types.ts'
import { FakeBroker } from '../../../../kafka-api/test/fake-broker.ts'
import { TestReplica } from '../runtime/test-replica.ts'
import { commitByHand } from './requests.ts'

const DAY_MS = 86_400_000
const groupId = 'g'

/** A broker that coordinates a group with the real state machine, in virtual time. */
class Coordinated {
  readonly world = testWorld()
  private readonly broker = new FakeBroker(this.world, { 'offsets.retention.minutes': '10080' })
  private readonly replica = new TestReplica(this.world, this.broker.image.addTopic(OFFSETS_TOPIC, [{}]), 0)
  private readonly topicId = this.broker.image.addTopic('t', [{}]).id
  private coordinator: GroupCoordinator | null = null

  /** Starts the broker with a clock that is off by `wrongDays`, and corrects the clock shortly afterwards. */
  start(wrongDays = 0): void {
    const { world } = this
    world.time.jumpWall(wrongDays * DAY_MS)
    this.startNow()
    world.time.jumpWall(-wrongDays * DAY_MS)
  }

  startNow(): void {
    const { world } = this
    const { config, image, controller, shareStates } = this.broker
    this.coordinator?.end()
    const serving = { serving: () => true, rebalanced: () => {} }
    this.coordinator = new GroupCoordinator({ world, config, image, controller, shareStates, ...serving })
    this.coordinator.replicaChanged(this.replica)
    world.time.pass(1000)
  }

  private ask<R>(request: GroupCall<R>['request']): R | ErrorCode | undefined {
    const outcomes: (R | ErrorCode)[] = []
    const end = (outcome: R | ErrorCode): void => void outcomes.push(outcome)
    this.coordinator?.submit<R>({ groupId, request, completed: end, failed: end })
    this.world.time.pass(10)
    return outcomes[0]
  }

  /** Commits an offset, and returns the error code. */
  commit(offset: number): ErrorCode | undefined {
    const { topicId } = this
    const outcome = this.ask<OffsetCommitResponse>((reply) => commitByHand({ groupId, topicId, offset }, reply))
    return typeof outcome === 'object' ? outcome.topics[0]?.partitions[0]?.error : outcome
  }

  get offset(): unknown {
    const fetched = this.ask<OffsetFetchResponse>((reply) => ({
      kind: 'offsetFetch',
      groupId,
      memberId: null,
      memberEpoch: -1,
      topics: [{ name: 't', partitions: [0] }],
      reply,
    }))
    return typeof fetched === 'object' ? fetched.topics[0]?.partitions[0]?.offset : fetched
  }
}

describe.each([-30, 0, 30])(
  'a clock that is wrong by %i days when the broker starts, and is then set right,',
  (days) => {
    test('does not let offsets expire that were committed before', () => {
      const coordinated = new Coordinated()
      coordinated.start()
      expect(coordinated.commit(5)).toBe(ErrorCode.NONE)
      coordinated.start(days)
      coordinated.world.time.pass(DAY_MS)
      expect(coordinated.offset).toBe(5)
    })

    test('does not let offsets expire that are committed after it, when the broker starts again', () => {
      const coordinated = new Coordinated()
      coordinated.start(days)
      expect(coordinated.commit(5)).toBe(ErrorCode.NONE)
      coordinated.world.time.pass(DAY_MS)
      coordinated.start()
      coordinated.world.time.pass(DAY_MS)
      expect(coordinated.offset).toBe(5)
    })

    test('does not let offsets expire that are committed before it, when the broker starts again', () => {
      const coordinated = new Coordinated()
      const { time } = coordinated.world
      time.jumpWall(days * DAY_MS)
      coordinated.startNow()
      expect(coordinated.commit(5)).toBe(ErrorCode.NONE)
      time.jumpWall(-days * DAY_MS)
      for (let starts = 0; starts < 2; starts++) {
        coordinated.start()
        time.pass(DAY_MS)
        expect(coordinated.offset).toBe(5)
      }
    })
  },
)
