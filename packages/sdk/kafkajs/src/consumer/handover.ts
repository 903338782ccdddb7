// Passes the start offsets of uncommitted partitions to their next owners, in the user data of a rebalance.
import type { Assignor } from '@millrace/client'
import { type Handover, mergeHandovers, type StartHandover } from '@millrace/client/internal'
import { AssignerProtocol, type ISerializer } from './assigner-protocol.ts'

const { MemberMetadata, MemberAssignment } = AssignerProtocol
const PREFIX = 'millrace.starts='
const START = /(\S+) (\S+) (\d+) (\d+);/gy
const TOPIC = /(\S+) (\S+) (\d+|Infinity) (\d+|Infinity) (\d+) (\d+);/gy

/** Adds the handover to the default assigner. Other assigners own their user data, so they are returned unchanged. */
export function withHandover(assignor: Assignor, handover: StartHandover | null): Assignor {
  if (handover === null || assignor.name !== 'RoundRobinAssigner') return assignor
  return {
    name: assignor.name,
    metadata: (topics) => attach(MemberMetadata, assignor.metadata?.(topics) as Uint8Array, () => handover.offered),
    async assign(input) {
      const offers = input.members.map(({ metadata }) => parse(decode(MemberMetadata, metadata)?.userData))
      const { topics, starts } = mergeHandovers(offers, (topic) => input.partitions.get(topic)?.length ?? 0)
      const withStarts = (bytes: Uint8Array): Uint8Array =>
        attach(MemberAssignment, bytes, ({ assignment }) => {
          const own = new Map(Object.entries(assignment))
          return { topics, starts: starts.filter(({ topic, partition }) => own.get(topic)?.includes(partition)) }
        })
      return new Map(Array.from(await assignor.assign(input), ([id, bytes]) => [id, withStarts(bytes as Uint8Array)]))
    },
    onUserData: (userData) => handover.inherit(parse(userData)),
  }
}

/** Stores start offsets in a subscription or an assignment, unless it already has user data. */
function attach<T extends { userData: Buffer }>(
  serializer: ISerializer<T>,
  bytes: Uint8Array,
  handoverFor: (value: T) => Handover,
): Uint8Array {
  const value = decode(serializer, bytes)
  if (value === null || value.userData?.length > 0) return bytes
  return serializer.encode({ ...value, userData: Buffer.from(format(handoverFor(value))) })
}

function decode<T>(serializer: ISerializer<T>, bytes: Uint8Array): T | null {
  try {
    return serializer.decode(Buffer.from(bytes))
  } catch {
    return null
  }
}

/** Members of earlier releases write and read only the first of the three lines. */
function format({ topics, starts }: Handover): string {
  const lines = [
    starts.map(({ topic, topicId, partition, offset }) => [topic, topicId, partition, offset]),
    starts.map(({ first }) => [first]),
    topics.map((own) => [own.topic, own.topicId, own.partitions, own.sinceMs, own.assigned, own.readMs]),
  ]
  return PREFIX + lines.map((entries) => entries.map((fields) => `${fields.join(' ')};`).join('')).join('\n')
}

function parse(userData: Uint8Array | null | undefined): Handover {
  const text = Buffer.from(userData ?? []).toString()
  const [starts = '', second = '', topics = ''] = text.startsWith(PREFIX) ? text.slice(PREFIX.length).split('\n') : []
  const firsts = second.match(/\d+/g)
  return {
    starts: Array.from(starts.matchAll(START), ([, topic = '', topicId = '', partition, offset], at) => {
      return {
        topic,
        topicId,
        partition: Number(partition),
        offset: Number(offset),
        first: Number(firsts?.[at] ?? offset),
      }
    }),
    topics: Array.from(topics.matchAll(TOPIC), ([, topic = '', topicId = '', ...numbers]) => {
      const [partitions = 0, sinceMs = 0, assigned = 0, readMs = 0] = numbers.map(Number)
      return { topic, topicId, partitions, sinceMs, assigned, readMs }
    }),
  }
}
