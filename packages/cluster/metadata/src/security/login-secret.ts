import { randomUuid } from '@millrace/base'
import type { Random } from '@millrace/base'
import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

/**
 * Returns the secret from which all nodes derive fake salts for nonexistent SCRAM users. The fake salts keep clients
 * from finding out which users exist. Null if no controller has created the secret yet; earlier releases do not create
 * it.
 */
export function loginSecret(image: Pick<ClusterImage, 'table'>): string | null {
  return image.table('loginSecret').get(ONLY_ROW)?.secret ?? null
}

/** The record of a new random secret. */
export function newLoginSecret(random: Random): MetadataRecord {
  // Fork the generator, so that drawing the secret does not affect replica placement.
  return rowRecord('loginSecret', ONLY_ROW, { secret: randomUuid(random.fork('login secret')) })
}
