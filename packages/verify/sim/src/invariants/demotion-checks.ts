// A model of the limits on demotions. It shares no code with the product's rules. Each simulated node is a machine.
import {
  type BrokerImage,
  type ClusterImage,
  type MetadataRecord,
  minInsyncReplicas,
  partitionIdKey,
  type PartitionImage,
} from '@millrace/metadata'
import { assertInvariant } from './assert-invariant.ts'

/** The brokers that are demoted or on probation. */
export function demotedBrokers({ brokers }: ClusterImage): BrokerImage[] {
  return [...brokers.values()].filter(({ demotion }) => demotion !== null && demotion.stage !== 'readmitted')
}

/** Describes the broker that is demoted or on probation, or returns null if there is none. */
export function describeDemotion(image: ClusterImage): string | null {
  const [broker] = demotedBrokers(image)
  return broker === undefined ? null : `broker ${broker.id} has the demotion ${JSON.stringify(broker.demotion)}`
}

export function checkOneDemotion(image: ClusterImage): void {
  const ids = demotedBrokers(image).map(({ id }) => id)
  assertInvariant(ids.length <= 1, 'OneMachineDemoted', () => `brokers ${ids.join(', ')} are all demoted`)
}

/** Whether an ISR has its minimum and two machines without broker `id`, and two racks if it has them with it. */
export function keepsFloor(
  image: ClusterImage,
  { topic, isr }: Pick<PartitionImage, 'topic' | 'isr'>,
  id: number,
): boolean {
  const rest = isr.filter((member) => member !== id)
  const racks = (ids: readonly number[]): number => new Set(ids.map((member) => image.brokers.get(member)?.rack)).size
  return rest.length >= Math.max(2, minInsyncReplicas(image, topic)) && racks(rest) >= Math.min(2, racks([...rest, id]))
}

/**
 * Returns the partition with the ISR of the record that removed broker `id`. A later decision in the same entry may
 * have removed a replica that failed.
 */
export function afterRemoval(now: PartitionImage, id: number, records: readonly MetadataRecord[]): PartitionImage {
  const isrs = records.flatMap(({ name, value }) =>
    name === 'partitionChange' && partitionIdKey(value) === partitionIdKey(now) && value.isr !== null
      ? [value.isr]
      : [],
  )
  return { ...now, isr: isrs.find((isr) => !isr.includes(id)) ?? now.isr }
}

/** Checks a partition, given that only its demotion can have removed broker `id` from the ISR. */
export function checkFloor(image: ClusterImage, partition: PartitionImage, id: number): void {
  const { topic, replicas, isr } = partition
  assertInvariant(
    isr.includes(id) || !replicas.includes(id) || keepsFloor(image, partition, id),
    'IsrKeepsFloor',
    () => `without demoted broker ${id}, the ISR of ${topic}-${partition.partition} is only ${isr.join()}`,
  )
}

/**
 * Returns the demoted brokers that this entry can remove from an ISR only because of their demotion. That is so if the
 * entry demotes them, or changes the state of other brokers. Any other entry may report that their replica has failed.
 */
export function removableByDemotion(image: ClusterImage, records: readonly MetadataRecord[]): number[] {
  const changed = records.flatMap(({ name, value }) =>
    name === 'brokerChange' || name === 'registerBroker' ? value.brokerId : [],
  )
  if (!records.some(changesBrokerState)) return []
  return demotedBrokers(image).flatMap(({ id, fullDirectories }) =>
    changed.includes(id) || fullDirectories.length > 0 ? [] : id,
  )
}

/** A record that only notes directory generations changes no ISR, but can share an entry with a leader's request. */
function changesBrokerState({ name, value }: MetadataRecord): boolean {
  if (name !== 'brokerChange') return name === 'registerBroker' || name === 'brokerDemotion'
  const { fenced, shuttingDown, directories, offlineDirectories, fullDirectories } = value
  return fenced !== -1 || shuttingDown !== -1 || (directories ?? offlineDirectories ?? fullDirectories) !== null
}
