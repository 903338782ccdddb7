import { type Declared, int, list, long, text, type ValueRule } from './value-rules.ts'

const NO_LIMIT = '9223372036854775807'

const storageUrl: ValueRule = {
  type: 'string',
  problem: (value) =>
    /^$|^s3:\/\/[^/?#@:\s]+([/?#]|$)|^file:\/\/[^/]*\/./.test(value.trim())
      ? null
      : 'must be s3://BUCKET/PREFIX or file:///DIRECTORY, without credentials',
}

/**
 * Returns the bucket and prefix of a `remote.log.storage.url`. The URL's options are stripped, because they may differ
 * between brokers.
 */
export function storageLocation(url: string): string {
  return url.trim().replace(/\/*([?#].*)?$/, '')
}

/** The broker settings of tiered storage and restore points. */
export const TIERING_KEYS: Readonly<Record<string, Declared>> = {
  'backup.full.interval.ms': [
    long({ min: 0 }),
    '604800000',
    'How often a restore point uploads all untiered records again, so that deleted records leave the bucket. The next restore points wait for that upload. 0 disables it.',
    'dynamic',
  ],
  'backup.interval.ms': [
    long({ min: 1 }),
    '60000',
    'How often a cluster with remote.log.storage.url takes a restore point, if something has changed.',
    'dynamic',
  ],
  'backup.retention.ms': [
    long({ min: 0 }),
    '86400000',
    'How far back the cluster can be restored. Deleted records and topics, also tiered ones, stay in remote storage for this long. The newest restore point never expires.',
    'dynamic',
  ],
  'remote.log.cache.bytes': [
    long({ min: 0 }),
    '1073741824',
    'The maximum size of the disk cache for records that were read from remote storage.',
  ],
  'remote.log.cache.dir': [
    text,
    '',
    'The directory of the cache for remote reads. Defaults to a subdirectory of the first log directory.',
  ],
  'remote.log.manager.copy.max.bytes.per.second': [
    long({ min: 1 }),
    NO_LIMIT,
    'The maximum rate at which a broker uploads segments and restore points to remote storage.',
    'dynamic',
  ],
  'remote.log.manager.fetch.max.bytes.per.second': [
    long({ min: 1 }),
    NO_LIMIT,
    'The maximum rate at which a broker downloads records from remote storage.',
    'dynamic',
  ],
  'remote.log.manager.task.interval.ms': [
    long({ min: 1 }),
    '30000',
    'How often a broker checks its tiered partitions for segments to upload or delete.',
  ],
  'remote.log.owner.lease.ms': [
    int({ min: 100 }),
    '60000',
    'How long a broker writes to remote storage after it has confirmed that its cluster owns it. A restore waits 1.5 times as long.',
  ],
  'remote.log.request.timeout.ms': [
    int({ min: 1 }),
    '30000',
    'How long a request to remote storage may make no progress before it fails.',
  ],
  'remote.log.roll.ms': [
    long({ min: 1 }),
    '3600000',
    'The age at which the active segment of a tiered topic is rolled, if segment.ms is longer. Only rolled segments are uploaded, so this limits what restore points have to hold.',
    'dynamic',
  ],
  'remote.log.snapshot.interval.ms': [
    long({ min: 1 }),
    '600000',
    'How often the cluster saves its metadata, group offsets and schemas in remote storage, for millrace restore --from-snapshot. If it is set below backup.interval.ms, restore points are taken as often.',
  ],
  'remote.log.storage.url': [
    storageUrl,
    '',
    'The location of remote storage: s3://BUCKET/PREFIX, or file:///DIRECTORY for a directory that all brokers share. Topics can set remote.storage.enable once all brokers have the same location.',
  ],
  'remote.log.sweep.interval.ms': [
    long({ min: 1 }),
    '86400000',
    'How often the leader of a tiered partition removes the objects that failed uploads have left in remote storage.',
  ],
  'restore.count': [
    int({ min: 0 }),
    '0',
    'The number of cluster restores from this bucket, up to the one that created this cluster. The schema registry skips a range of IDs for each. Set by "millrace restore", and raised by "millrace cluster recover".',
    'dynamic',
  ],
  'restore.former.cluster.ids': [
    list,
    '',
    'The IDs that this cluster had, also as the owner of its bucket, before it was recovered from one node. A controller with one of these IDs stops when it reaches this cluster. Set by "millrace cluster recover".',
    'dynamic',
  ],
}
