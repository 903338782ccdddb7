import type { Entry, Uuid } from '@millrace/base'
import type { LogPosition, VoterAddress, VotersCodec } from '@millrace/raft'
import { type ControllerAddress, RaftVoters } from '@millrace/rpc'
import type { Formation } from './identity.ts'

/** Returns the codec for voter sets in the Raft log. Each encoded set includes the cluster ID. */
export function votersCodec(clusterId: Uuid): VotersCodec {
  return {
    encode: ({ voters, addresses, isStatic = false }) =>
      RaftVoters.encode({ voters, clusterId, addresses: flatAddresses(addresses), isStatic }),
    decode: (payload) => {
      const { voters, addresses, isStatic } = RaftVoters.decode(payload)
      return { voters, addresses: nestedAddresses(addresses), isStatic }
    },
  }
}

export function flatAddresses(addresses: readonly VoterAddress[]): readonly ControllerAddress[] {
  return addresses.map(({ id, address: { host, port } }) => ({ id, host, port }))
}

export function nestedAddresses(addresses: readonly ControllerAddress[]): readonly VoterAddress[] {
  return addresses.map(({ id, host, port }) => ({ id, address: { host, port } }))
}

/**
 * Builds the first entry of the Raft log. It depends only on the cluster ID and initial voters, so every initial voter,
 * on any release, writes identical bytes independently. The first leader adds the addresses later.
 */
export function formationEntry({ clusterId, voters }: Formation): Entry {
  return {
    index: 1,
    term: 1,
    kind: 'voters',
    payload: RaftVoters.encode({ clusterId, voters, addresses: [], isStatic: false }),
  }
}

/**
 * Whether the voter set at log position `one` is newer than the set at `other`. Terms are compared before indexes,
 * because a former leader may have an uncommitted set at a high index.
 */
export function isLater(one: LogPosition, other: LogPosition): boolean {
  return one.term === other.term ? one.index > other.index : one.term > other.term
}
