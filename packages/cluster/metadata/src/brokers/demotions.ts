import { ErrorCode } from '@millrace/base'
import type { MachineContext } from '../context.ts'
import type { BrokerImage, ClusterImage, PartitionImage } from '../image/image.ts'
import { Rejected, succeeded } from '../outcome.ts'
import { avoidsLeadership, isDemoted, machineOf } from '../partitions/isr-floor.ts'
import { isActive, PartitionDecider } from '../partitions/partition-decider.ts'
import type { MetadataRecord } from '../records/records.ts'
import type { Outcome, RequestOf } from '../requests.ts'
import type { SplitDecision } from '../split-decision.ts'

/**
 * Sets or lifts the demotion of brokers, and removes demoted followers from the ISRs that can spare them. Leadership
 * does not move here: a demoted leader hands over by itself, so that it loses no acknowledged record.
 *
 * The demotion is written first. If the controller fails halfway, the partition leaders shrink the remaining ISRs.
 */
export function* setDemotion(
  { state, config, splitter }: MachineContext,
  request: RequestOf<'setDemotion'>,
): SplitDecision<Outcome> {
  let brokers: readonly BrokerImage[]
  try {
    brokers = changedBrokers(state, request)
  } catch (error) {
    return { records: [], response: Rejected.outcome(error) }
  }
  let records = brokers.map(({ id, demotion }): MetadataRecord => ({
    name: 'brokerDemotion',
    value: { brokerId: id, demotion },
  }))
  const decider = new PartitionDecider(state, config.properties, { brokers })
  const done = new Set<number>()
  const decide = (partition: PartitionImage): MetadataRecord | null =>
    partition.leader === -1 || partition.replicas.some((id) => done.has(id)) ? null : decider.change(partition, {})
  for (const { id } of brokers.filter(isDemoted)) {
    records = yield* splitter.each(state.partitionsOf(id), decide, records)
    done.add(id)
  }
  return { records, response: succeeded }
}

/** Returns the new states of the brokers that the request changes. Throws `Rejected` if it is not allowed. */
function changedBrokers(image: ClusterImage, { brokerIds, demotion }: RequestOf<'setDemotion'>): BrokerImage[] {
  const named = [...new Set(brokerIds)].map((id) => {
    const broker = image.brokers.get(id)
    if (broker === undefined) throw new Rejected(ErrorCode.BROKER_ID_NOT_REGISTERED, `broker ${id} is not registered`)
    return broker
  })
  if (demotion === null) return named.filter((old) => old.demotion !== null).map((old) => ({ ...old, demotion }))
  const manual = named.find((old) => isDemoted(old) && old.demotion?.cause === 'manual')
  if (manual !== undefined && demotion.cause !== 'manual')
    throw new Rejected(ErrorCode.POLICY_VIOLATION, `an operator demoted broker ${manual.id}, and has to promote it`)
  // The way back is always open, even if the demoted brokers no longer share a machine.
  const isRecovering = demotion.stage === 'probation' && named.every(isDemoted)
  if (avoidsLeadership({ demotion }) && !isRecovering) checkOneMachine(image, named)
  return named.map((old) => ({ ...old, demotion }))
}

function checkOneMachine({ brokers }: ClusterImage, named: readonly BrokerImage[]): void {
  const machines = new Set(named.map(machineOf))
  const refuse = (reason: string): never => {
    throw new Rejected(ErrorCode.POLICY_VIOLATION, `only one machine can be demoted at a time, and ${reason}`)
  }
  if (machines.size > 1) refuse(`brokers ${named.map(({ id }) => id).join(', ')} are on different machines`)
  const others = [...brokers.values()]
    .filter((broker) => avoidsLeadership(broker) && !machines.has(machineOf(broker)))
    .map(({ id }) => id)
  if (others.length > 0)
    refuse(`broker ${others[0]} already is: run "millrace cluster promote ${others.join(' ')}" first`)
}

/**
 * Whether stopping this broker now would take an ISR below its floor, although a running demoted replica could take the
 * broker's place.
 */
export function* needsIsrReplacement(
  { state, config, splitter }: MachineContext,
  broker: BrokerImage,
): Generator<readonly MetadataRecord[], boolean, void> {
  const reserves = [...state.brokers.values()].filter((other) => isActive(other) && avoidsLeadership(other))
  if (reserves.length === 0 || !isActive(broker) || avoidsLeadership(broker)) return false
  const decider = new PartitionDecider(state, config.properties, {
    brokers: [{ ...broker, awaitsIsrReplacement: true }],
  })
  const isMissed = (partition: PartitionImage, id: number): boolean => {
    const directory = partition.directories[partition.replicas.indexOf(id)]
    if (directory === undefined || partition.isr.includes(id) || partition.addingReplicas.includes(id)) return false
    return decider.eligible(id, directory) && decider.hasSpace(id, directory) && !decider.canSpare(partition, id)
  }
  for (const partition of state.partitionsOf(broker.id)) {
    if (splitter.isFull) yield* splitter.endPart([])
    splitter.visited++
    if (partition.isr.includes(broker.id) && reserves.some(({ id }) => isMissed(partition, id))) return true
  }
  return false
}
