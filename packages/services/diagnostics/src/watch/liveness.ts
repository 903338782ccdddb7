// What responds right now. The cluster's metadata cannot tell: only a controller marks a dead broker as down, so a
// cluster that has lost its quorum keeps listing all brokers and leaders.
import { ErrorCode } from '@millrace/base'
import {
  type Admin,
  type BrokerDescription,
  type CallOptions,
  KafkaError,
  type QuorumDescription,
  TimeoutError,
} from '@millrace/client'
import { isUnresponsive, quorumMembers } from '@millrace/operations'
import type { PartitionState } from '../snapshot.ts'

/** How long a broker or the controller has for a request that it answers from memory. */
export const PROBE_MS = 3_000

/** Returns the IDs of the brokers that the cluster lists as running, but that do not respond. */
export async function findSilentBrokers(
  admin: Admin,
  brokers: readonly BrokerDescription[],
  limits: CallOptions = {},
): Promise<ReadonlySet<number>> {
  const probes = brokers
    .filter(({ fenced }) => !fenced)
    .map(({ id }) =>
      admin.features.apiVersions(id, { ...limits, timeoutMs: PROBE_MS }).then(
        () => [],
        () => [id],
      ),
    )
  return new Set((await Promise.all(probes)).flat())
}

/** Corrects the metadata of partitions: a broker that does not respond neither leads nor is in sync. */
export function confirmedPartitions(
  partitions: readonly PartitionState[],
  silent: ReadonlySet<number>,
): readonly PartitionState[] {
  if (silent.size === 0) return partitions
  return partitions.map((partition) => ({
    ...partition,
    leader: silent.has(partition.leader ?? -1) ? null : partition.leader,
    isr: partition.isr.filter((id) => !silent.has(id)),
  }))
}

/** The IDs of the controllers that are running without a vote. Kafka also lists brokers, but without an address. */
export function runningObservers(quorum: QuorumDescription): readonly number[] {
  return quorumMembers(quorum)
    .filter((member) => member.role === 'observer' && member.address !== null && !isUnresponsive(member))
    .map(({ id }) => id)
}

/**
 * Whether an error means that there is no active controller. A timeout counts too: the broker has responded to other
 * requests, so it must be waiting for a controller.
 */
export function isWithoutController(error: unknown): boolean {
  return hasCause(error, (cause) => cause instanceof TimeoutError) || isNotController(error)
}

export function isNotController(error: unknown): boolean {
  return hasCause(error, (cause) => cause instanceof KafkaError && cause.code === ErrorCode.NOT_CONTROLLER)
}

function hasCause(error: unknown, matches: (cause: Error) => boolean): boolean {
  return error instanceof Error && (matches(error) || hasCause(error.cause, matches))
}
