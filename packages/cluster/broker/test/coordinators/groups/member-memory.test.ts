import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { GroupFixture } from './fixture.ts'

const MIB = 1024 * 1024

const heartbeat = (fixture: GroupFixture, retainedBytes: number): ErrorCode | null => {
  const groupId = 'h'
  const { outcome } = fixture.ask<{ readonly error: ErrorCode }>({
    groupId,
    retainedBytes,
    request: (reply) => ({ kind: 'heartbeat', groupId, memberId: 'm', groupInstanceId: null, generation: 1, reply }),
  })
  return typeof outcome === 'number' ? outcome : (outcome?.error ?? null)
}

test('a client cannot fill the memory with members: beyond 256 MiB, large requests must be retried', () => {
  const fixture = new GroupFixture().lead()
  fixture.commit('g', 1)
  const errorOf = (retainedBytes: number): ErrorCode | null => heartbeat(fixture, retainedBytes)
  const again = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  fixture.shard.memberBytes = 250 * MIB
  expect([4 * MIB, 4 * MIB, 2 * MIB, 1000].map(errorOf)).toEqual([0, again, 0, 0])
  // Simulate members leaving, and wait until the coordinator measures its memory use again.
  fixture.shard.memberBytes = 200 * MIB
  fixture.world.time.pass(1000)
  expect([56 * MIB, 20_000, 16_384].map(errorOf)).toEqual([0, again, 0])
})

test('members of groups that this broker does not coordinate yet take no room', () => {
  const fixture = new GroupFixture()
  expect(heartbeat(fixture, 200 * MIB)).toBe(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  fixture.lead().commit('g', 1)
  expect(heartbeat(fixture, 200 * MIB)).toBe(ErrorCode.NONE)
})
