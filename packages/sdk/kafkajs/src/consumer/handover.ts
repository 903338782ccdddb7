// Passes the start offsets of uncommitted partitions to their next owners, in the user data of a rebalance.
import { partitionKey } from '@millrace/base'
import type { Assignor } from '@millrace/client'
import type { StartHandover, UncommittedStart } from '@millrace/client/internal'
import { AssignerProtocol, type ISerializer } from './assigner-protocol.ts'

const { MemberMetadata, MemberAssignment } = AssignerProtocol
const PREFIX = 'millrace.starts='

/** Adds the handover to the default assigner. Other assigners own their user data, so they are returned unchanged. */
export function withHandover(assignor: Assignor, handover: StartHandover | null): Assignor {
  if (handover === null || assignor.name !== 'RoundRobinAssigner') return assignor
  return {
    name: assignor.name,
    metadata: (topics) => attach(MemberMetadata, assignor.metadata?.(topics) as Uint8Array, () => handover.offered),
    async assign(input) {
      const starts = input.members.flatMap(({ metadata }) => parseStarts(decode(MemberMetadata, metadata)?.userData))
      const byPartition = Map.groupBy(starts, (start) => partitionKey(start))
      const withStarts = (bytes: Uint8Array): Uint8Array =>
        attach(MemberAssignment, bytes, ({ assignment }) =>
          Object.entries(assignment).flatMap(([topic, partitions]) =>
            partitions.flatMap((partition) => byPartition.get(partitionKey({ topic, partition })) ?? []),
          ),
        )
      return new Map(Array.from(await assignor.assign(input), ([id, bytes]) => [id, withStarts(bytes as Uint8Array)]))
    },
    onUserData: (userData) => handover.inherit(parseStarts(userData)),
  }
}

/** Stores start offsets in a subscription or an assignment, unless it already has user data. */
function attach<T extends { userData: Buffer }>(
  serializer: ISerializer<T>,
  bytes: Uint8Array,
  startsFor: (value: T) => readonly UncommittedStart[],
): Uint8Array {
  const value = decode(serializer, bytes)
  if (value === null || value.userData?.length > 0) return bytes
  const starts = startsFor(value)
  const text = starts.map(({ topic, topicId, partition, offset }) => `${topic} ${topicId} ${partition} ${offset};`)
  return starts.length === 0 ? bytes : serializer.encode({ ...value, userData: Buffer.from(PREFIX + text.join('')) })
}

function decode<T>(serializer: ISerializer<T>, bytes: Uint8Array): T | null {
  try {
    return serializer.decode(Buffer.from(bytes))
  } catch {
    return null
  }
}

function parseStarts(userData: Uint8Array | null | undefined): UncommittedStart[] {
  const text = Buffer.from(userData ?? []).toString()
  if (!text.startsWith(PREFIX)) return []
  const entries = text.slice(PREFIX.length).matchAll(/(\S+) (\S+) (\d+) (\d+);/gy)
  return Array.from(entries, ([, topic = '', topicId = '', partition, offset]) => {
    return { topic, topicId, partition: Number(partition), offset: Number(offset) }
  })
}
