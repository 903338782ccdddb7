import type { Entry, Uuid } from '@millrace/base'
import type { LogPosition, VoterAddress, VotersCodec } from '@millrace/raft'
import { type ControllerAddress, RaftVoters } from '@millrace/rpc'
import type { Formation } from './identity.ts'

/** The encoding of voter sets in the log. Each one contains the cluster id. */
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
 * The first entry of a log. It depends only on the formation, so every first voter of any release writes the same bytes without receiving
 * them. The first leader appends the addresses.
 */
export function formationEntry({ clusterId, voters }: Formation): Entry {
  return {
    index: 1,
    term: 1,
    kind: 'voters',
    payload: RaftVoters.encode({ clusterId, voters, addresses: [], isStatic: false }),
  }
}

/** Compares the positions of two voter sets. The term comes first: a former leader may have a set at a high index that was never committed. */
export function isLater(one: LogPosition, other: LogPosition): boolean {
  return one.term === other.term ? one.index > other.index : one.term > other.term
}
