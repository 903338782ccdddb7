// Passes the start offsets of uncommitted partitions to their next owners, in the messages of a rebalance.
import type { Assignor } from '@millrace/client'
import { type Handover, mergeHandovers, type StartHandover } from '@millrace/client/internal'
import { AssignerProtocol, type ISerializer } from './assigner-protocol.ts'

const { MemberMetadata, MemberAssignment } = AssignerProtocol
const PREFIX = 'millrace.starts='
const START = /(\S+) (\S+) (\d+) (\d+);/gy
const TOPIC = /(\S+) (\S+) (\d+|Infinity) (\d+|Infinity) (\d+) (\d+) (\d+) ([01]);/gy
/** Versions 1 to 3 of a subscription add these fields: no owned partitions, no generation and no rack. */
const LATER_FIELDS = Buffer.from('00000000ffffffffffff', 'hex')
const TRAILER = Buffer.concat([LATER_FIELDS, Buffer.from(PREFIX)])

/** Adds the handover to an assigner, which still receives the metadata that it has written. */
export function withHandover(assignor: Assignor, handover: StartHandover | null): Assignor {
  if (handover === null) return assignor
  return {
    name: assignor.name,
    metadata: (topics) => addOffer(assignor.metadata?.(topics) as Uint8Array, assignor.name, handover.offered),
    async assign(input) {
      const members = input.members.map((member) => ({ ...member, ...takeOffer(Buffer.from(member.metadata)) }))
      const offers = members.map(({ offer }) => offer)
      const merged = mergeHandovers(offers, (topic) => input.partitions.get(topic)?.length ?? 0)
      const assignments = await assignor.assign({ ...input, members })
      return new Map(Array.from(assignments, ([id, bytes]) => [id, addStarts(bytes as Uint8Array, merged)]))
    },
    onUserData: (userData) => handover.inherit(parse(userData)),
  }
}

/**
 * A custom assigner owns the user data of its subscription, so the offer follows the last field, where decoders ignore
 * it. Metadata in another format stays unchanged.
 */
function addOffer(bytes: Uint8Array, assigner: string, offer: Handover): Uint8Array {
  const value = decode(MemberMetadata, bytes)
  if (value === null) return bytes
  const userData = Buffer.from(format(offer))
  if (assigner !== 'RoundRobinAssigner' || value.userData?.length > 0)
    return Buffer.concat([bytes, LATER_FIELDS, userData])
  return MemberMetadata.encode({ ...value, userData })
}

function takeOffer(bytes: Buffer): { readonly metadata: Buffer; readonly offer: Handover } {
  const at = bytes.lastIndexOf(TRAILER)
  if (at < 0) return { metadata: bytes, offer: parse(decode(MemberMetadata, bytes)?.userData) }
  return { metadata: bytes.subarray(0, at), offer: parse(bytes.subarray(at + LATER_FIELDS.length)) }
}

/** Stores the starts of its partitions in an assignment, unless it already has user data. */
function addStarts(bytes: Uint8Array, { topics, starts }: Handover): Uint8Array {
  const value = decode(MemberAssignment, bytes)
  if (value === null || value.userData?.length > 0) return bytes
  const assigned = new Map(Object.entries(value.assignment))
  const own = starts.filter(({ topic, partition }) => assigned.get(topic)?.includes(partition))
  return MemberAssignment.encode({ ...value, userData: Buffer.from(format({ topics, starts: own })) })
}

/** Returns null unless the bytes have exactly the serializer's format. */
function decode<T>(serializer: ISerializer<T>, bytes: Uint8Array): T | null {
  try {
    const value = serializer.decode(Buffer.from(bytes))
    return value !== null && serializer.encode(value).equals(bytes) ? value : null
  } catch {
    return null
  }
}

/** Members of earlier releases write and read only the first of the three lines. */
function format({ topics, starts }: Handover): string {
  const lines = [
    starts.map(({ topic, topicId, partition, offset }) => [topic, topicId, partition, offset]),
    starts.map(({ first }) => [first]),
    topics.map(({ topic, topicId, partitions, sinceMs, assigned, readMs, handledMs, triesToCommit }) => {
      return [topic, topicId, partitions, sinceMs, assigned, readMs, handledMs, Number(triesToCommit)]
    }),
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
      const [partitions = 0, sinceMs = 0, assigned = 0, readMs = 0, handledMs = 0, tries] = numbers.map(Number)
      return { topic, topicId, partitions, sinceMs, assigned, readMs, handledMs, triesToCommit: tries === 1 }
    }),
  }
}
