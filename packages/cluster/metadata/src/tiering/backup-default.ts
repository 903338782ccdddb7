import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

/** Written when a cluster is created. After a rollback, Millrace 0.4 backs up untiered topics only if it finds this. */
export const CREATED_WITH_BACKUPS: MetadataRecord = rowRecord('backupDefault', ONLY_ROW, { coversAllTopics: true })
