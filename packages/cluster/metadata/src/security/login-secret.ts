import { randomUuid } from '@millrace/base'
import type { Random } from '@millrace/base'
import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

/**
 * A secret that only nodes know, the same on all of them. From it they derive the salts of SCRAM users who do not exist, so that a client cannot distinguish these
 * from real ones. Null in a cluster that has had no controller of this release yet.
 */
export function loginSecret(image: Pick<ClusterImage, 'table'>): string | null {
  return image.table('loginSecret').get(ONLY_ROW)?.secret ?? null
}

/** The record of a new random secret. */
export function newLoginSecret(random: Random): MetadataRecord {
  // A fork, so that the placement of replicas does not depend on it.
  return rowRecord('loginSecret', ONLY_ROW, { secret: randomUuid(random.fork('login secret')) })
}
