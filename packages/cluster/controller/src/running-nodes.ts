// Finds the other running nodes of a cluster. None may run during a recovery, and none of an earlier release while a
// cluster below the oldest metadata level is upgraded.
import { type Address, formatAddress, listText, MillraceError, type World } from '@millrace/base'
import { type ClusterImage, findPeerEndpoint, MIGRATION_STEP, OLDEST_LEVEL } from '@millrace/metadata'
import { Hello, PROTOCOL_VERSION } from '@millrace/rpc'
import { isMember, probeNode, type ProbeResult } from './quorum/probe.ts'

/**
 * A node to probe. Controllers of every release answer a `broker` stream, and brokers an `offsets` stream. The answer
 * to a `snapshot` stream also says whether the controller is empty.
 */
export interface NodeTarget {
  readonly address: Address
  readonly purpose: 'broker' | 'offsets' | 'snapshot'
}

interface Prober {
  readonly clusterId: string
  readonly nodeId: number
}

interface Search extends Prober {
  /** The lowest inter-node protocol version that does not count as older. */
  readonly oldestVersion: number
}

interface Probed {
  readonly at: string
  readonly responder: ProbeResult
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
  { oldestVersion, ...own }: Search,
  done: (addresses: readonly string[]) => void,
): void {
  const isOlder = ({ responder: peer }: Probed): boolean =>
    peer !== null && typeof peer === 'object' && peer.clusterId === own.clusterId && peer.version < oldestVersion
  probeAll(world, targets, own, (found) => done([...new Set(found.filter(isOlder).map(({ at }) => at))].toSorted()))
}

/** Describes a node of this cluster that runs at one of the targets, or may run there. Null if none does. */
export async function findRunningNode(
  world: World,
  targets: readonly NodeTarget[],
  own: Prober,
): Promise<string | null> {
  for (const { at, responder } of await new Promise<readonly Probed[]>((done) => probeAll(world, targets, own, done))) {
    if (responder === 'replaced') return `The node at ${at} belongs to a cluster that was already recovered.`
    if (typeof responder === 'string') return `The node at ${at} is starting, stopping or paused.`
    if (isMember(responder) && responder.clusterId === own.clusterId)
      return `Node ${responder.nodeId} of this cluster is running at ${at}.`
  }
  return null
}

function probeAll(
  world: World,
  targets: readonly NodeTarget[],
  { clusterId, nodeId }: Prober,
  done: (found: readonly Probed[]) => void,
): void {
  const found: Probed[] = []
  if (targets.length === 0) return world.timers.endOfTurn(() => done(found))
  for (const { address, purpose } of targets) {
    const hello = { ...Hello.fallback, purpose, clusterId, nodeId, brokerEpoch: -1, version: PROTOCOL_VERSION }
    probeNode(world, address, hello, (responder) => {
      if (found.push({ at: formatAddress(address), responder }) === targets.length) done(found)
    })
  }
}

export function mixedVersionsError(addresses: readonly string[]): MillraceError {
  const message = `The cluster is below metadata level ${OLDEST_LEVEL}, and an earlier version of Millrace still runs at ${listText(addresses)}. This node has not joined it.`
  return new MillraceError('REQUEST_REFUSED', message, { fix: MIGRATION_STEP })
}
