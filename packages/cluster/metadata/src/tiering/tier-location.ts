import { randomUuid, type Uuid } from '@millrace/base'
import type { ClusterImage } from '../image/image.ts'
import type { MachineContext } from '../context.ts'
import { succeeded } from '../outcome.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import type { Decision, Outcome, RequestOf } from '../requests.ts'

/** The bucket and prefix in a broker's `remote.log.storage.url`; empty if it has none. */
export function brokerTierLocation(image: ClusterImage, brokerId: number): string {
  return image.table('tierLocation').get(String(brokerId))?.location ?? ''
}

/** Records a broker's bucket location. The cluster adopts a location once all brokers report it. */
export function locateTier(
  { state, config }: MachineContext,
  { brokerId, location }: RequestOf<'locateTier'>,
): Decision<Outcome> {
  const records: MetadataRecord[] = []
  if (brokerTierLocation(state, brokerId) !== location)
    records.push(rowRecord('tierLocation', String(brokerId), location === '' ? null : { location }))
  const isAgreed = [...state.brokers.keys()].every(
    (id) => id === brokerId || brokerTierLocation(state, id) === location,
  )
  if (isAgreed && location !== '' && location !== state.tierLocation) {
    // Fork the generator, so that drawing the owner token does not affect replica placement.
    const owner = state.tierOwner ?? randomUuid(config.random.fork('tier owner'))
    // Once segments have been uploaded, the cluster may move only to a copy of its bucket. Keeping the claim enforces
    // this: the claim names a marker object in the old bucket, which the new bucket must contain too.
    const claim = state.tiers.hasManifests ? state.tierClaim : null
    records.push({ name: 'tierOwner', value: { owner, location, claim } })
  }
  return { records, response: succeeded }
}

/**
 * Returns the records that accept a broker's claim on the bucket. `claim` identifies a marker object in the bucket.
 * From then on, only a bucket with that object counts as the cluster's bucket.
 */
export function claimRecords(
  { tierOwner: owner, tierLocation: location }: ClusterImage,
  claim: Uuid,
): MetadataRecord[] {
  return owner === null || location === null ? [] : [{ name: 'tierOwner', value: { owner, location, claim } }]
}

/** Why this cluster cannot enable tiered storage for a topic; null if it can. */
export function tierLocationProblem(image: ClusterImage): string | null {
  const brokers = Map.groupBy(image.brokers.keys(), (id) => brokerTierLocation(image, id))
  const without = brokers.get('')
  if (without !== undefined)
    return `tiered storage requires remote.log.storage.url on all brokers: set it on broker ${without.join(', ')} and restart, or unregister brokers that are gone`
  if (brokers.size > 1) {
    const each = Array.from(brokers, ([location, ids]) => `${location} on broker ${ids.join(', ')}`)
    return `tiered storage requires the same bucket and prefix in remote.log.storage.url on all brokers, but it is ${each.join('; ')}`
  }
  return image.tierOwner === null
    ? 'tiered storage requires that all nodes run a release that supports it: upgrade the controllers'
    : null
}
