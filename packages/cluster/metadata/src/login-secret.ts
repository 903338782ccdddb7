import { randomUuid } from '@millrace/base'
import type { Random } from '@millrace/base'
import type { ClusterImage } from './image.ts'
import type { MetadataRecord } from './records.ts'
import { configRecord } from './snapshot.ts'

/** No client can read or change the settings of this resource, because it is not the id of a broker. */
const RESOURCE = { kind: 'broker', name: 'logins' } as const
const SETTING = 'login.secret'

/**
 * A secret that only nodes know, the same on all of them. From it they derive the salts of SCRAM users who do not exist, so that a client cannot distinguish these
 * from real ones. Null in a cluster that has had no controller of this release yet.
 */
export function loginSecret(image: Pick<ClusterImage, 'configs'>): string | null {
  return image.configs(RESOURCE).get(SETTING) ?? null
}

/** Stored as a setting, because nodes of all releases can read those and keep them in their snapshots. */
export function newLoginSecret(random: Random): MetadataRecord {
  // A fork, so that the placement of replicas does not depend on it.
  return configRecord(RESOURCE, SETTING, randomUuid(random.fork('login secret')))
}
