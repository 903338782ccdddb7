import { NODE_LISTENER } from '@millrace/broker'
import {
  type BrokerImage,
  type ClusterImage,
  type PartitionImage,
  findPeerEndpoint,
  UNASSIGNED,
} from '@millrace/metadata'

const NO_REPLICAS: readonly number[] = Object.freeze([])

/** The address of a broker on one listener. */
export interface ClientEndpoint {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** Returns the broker's address on the given listener, or null if the broker has no such listener. */
export function findEndpoint(broker: BrokerImage, listener: string): ClientEndpoint | null {
  const endpoint =
    listener === NODE_LISTENER
      ? findPeerEndpoint(broker.endpoints)
      : broker.endpoints.find((candidate) => candidate.name === listener)
  return endpoint === undefined
    ? null
    : { nodeId: broker.id, host: endpoint.host, port: endpoint.port, rack: broker.rack }
}

/**
 * Returns the distinct addresses of the given leaders. Including them in a response saves the client a Metadata request
 * (KIP-951).
 */
export function findEndpoints(
  {
    broker,
    listener,
  }: { readonly broker: { readonly image: ClusterImage }; readonly listener: { readonly name: string } },
  leaders: Iterable<{ readonly leaderId: number }>,
): ClientEndpoint[] {
  const endpoints = new Map<number, ClientEndpoint>()
  for (const { leaderId } of leaders) {
    const image = broker.image.brokers.get(leaderId)
    const endpoint = image === undefined ? null : findEndpoint(image, listener.name)
    if (endpoint !== null) endpoints.set(leaderId, endpoint)
  }
  return [...endpoints.values()]
}

/** The brokers that clients of the listener can use, by id: those that are not fenced and have this listener. */
export function liveEndpoints(image: ClusterImage, listener: string): ReadonlyMap<number, ClientEndpoint> {
  const live = new Map<number, ClientEndpoint>()
  for (const broker of image.brokers.values()) {
    const endpoint = broker.fenced ? null : findEndpoint(broker, listener)
    if (endpoint !== null) live.set(broker.id, endpoint)
  }
  return live
}

/**
 * Chooses the broker to report as the controller. Clients send their administrative requests to that broker. Any live
 * broker can forward the requests, but the active controller's node is preferred because it saves a hop. The id must be
 * in the broker list: given -1 or an unlisted id, Java, kafkajs and other clients retry forever.
 */
export function clientController(
  live: ReadonlyMap<number, unknown>,
  activeController: number,
  thisNode: number,
): number {
  if (live.has(activeController)) return activeController
  if (live.has(thisNode)) return thisNode
  for (const id of live.keys()) return id
  return -1
}

/** Replicas on brokers that clients cannot reach, or in an offline log directory. */
export function offlineReplicas(
  partition: PartitionImage,
  cluster: { readonly live: ReadonlyMap<number, unknown>; readonly brokers: ReadonlyMap<number, BrokerImage> },
): readonly number[] {
  const isOnline = (id: number, at: number): boolean =>
    cluster.live.has(id) && isDirectoryOnline(cluster.brokers.get(id), partition.directories[at])
  return partition.replicas.every(isOnline) ? NO_REPLICAS : partition.replicas.filter((id, at) => !isOnline(id, at))
}

function isDirectoryOnline(broker: BrokerImage | undefined, directory: string | undefined): boolean {
  if (directory === undefined || directory === UNASSIGNED || broker === undefined) return true
  return broker.directories.length === 0 || broker.directories.includes(directory)
}
