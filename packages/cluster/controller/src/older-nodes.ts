// A cluster below the oldest metadata level is upgraded by stopping all nodes. These functions find nodes of an earlier
// release that are still running.
import { type Address, formatAddress, listText, MillraceError, type World } from '@millrace/base'
import { type ClusterImage, findPeerEndpoint, MIGRATION_STEP, OLDEST_LEVEL } from '@millrace/metadata'
import { Hello, PROTOCOL_VERSION } from '@millrace/rpc'
import { probeNode } from './quorum/probe.ts'

/** A node to probe. Controllers of every release answer a `broker` stream, and brokers an `offsets` stream. */
export interface NodeTarget {
  readonly address: Address
  readonly purpose: 'broker' | 'offsets'
}

interface Search {
  readonly clusterId: string
  readonly nodeId: number
  /** The lowest inter-node protocol version that does not count as older. */
  readonly oldestVersion: number
}

/** Lists the controllers and the registered brokers. */
export function registeredNodes(
  { brokers }: ClusterImage,
  controllers: readonly { readonly address: Address }[],
): readonly NodeTarget[] {
  const endpoints = [...brokers.values()].flatMap((broker) => findPeerEndpoint(broker.endpoints) ?? [])
  return [
    ...controllers.map(({ address }) => ({ address, purpose: 'broker' as const })),
    ...endpoints.map(({ host, port }) => ({ address: { host, port }, purpose: 'offsets' as const })),
  ]
}

/** Calls `done` with the addresses at which an older node of this cluster responds. */
export function findOlderNodes(
  world: World,
  targets: readonly NodeTarget[],
  { clusterId, nodeId, oldestVersion }: Search,
  done: (addresses: readonly string[]) => void,
): void {
  const older = new Set<string>()
  let pending = targets.length
  if (pending === 0) return world.timers.endOfTurn(() => done([]))
  for (const { address, purpose } of targets) {
    const hello = { ...Hello.fallback, purpose, clusterId, nodeId, brokerEpoch: -1, version: PROTOCOL_VERSION }
    probeNode(world, address, hello, (peer) => {
      if (peer !== null && typeof peer === 'object' && peer.clusterId === clusterId && peer.version < oldestVersion)
        older.add(formatAddress(address))
      if (--pending === 0) done([...older].toSorted())
    })
  }
}

export function mixedVersionsError(addresses: readonly string[]): MillraceError {
  const message = `The cluster is below metadata level ${OLDEST_LEVEL}, and an earlier version of Millrace still runs at ${listText(addresses)}. This node has not joined it.`
  return new MillraceError('REQUEST_REFUSED', message, { fix: MIGRATION_STEP })
}
