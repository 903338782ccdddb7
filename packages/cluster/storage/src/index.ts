export { DEFAULT_LOG_CONFIG } from './log/config.ts'
export { dirName, REMOTE_CACHE } from './disk/file-names.ts'
export { openLogDirectory } from './directory/log-directory.ts'
export { type RepairOutcome, repairLog, type RepairRequest } from './directory/log-repair.ts'
export type {
  BatchObserver,
  BatchVerdict,
  CreateLog,
  DamagedLog,
  EpochEnd,
  FlushMode,
  Generation,
  CompactionCounts,
  CompactionSettings,
  TombstoneClock,
  LargeState,
  LogConfig,
  LogCopy,
  LogDirectory,
  LogDirectoryOptions,
  LogEvents,
  LogInspection,
  LogSlice,
  OpenedLogs,
  PartitionLog,
  TimestampHit,
  TornLog,
} from './types.ts'
export type {
  Damage,
  Donor,
  LogIdentity,
  LogIntegrity,
  RepairFailure,
  Scrubbed,
  ScrubOptions,
} from './integrity/types.ts'
export { findDonation } from './integrity/patch.ts'
export type { CopyReader } from './directory/gap-filler.ts'
export type { LostOffsets } from './directory/repair-notes.ts'
export { eachLimited } from './disk/flow.ts'
export { LeaderEpochCache } from './log/leader-epoch-cache.ts'
export {
  describeUnreadable,
  emptiedBatch,
  Eraser,
  erasureHash,
  type ErasureEnd,
  type ErasureRule,
} from './erasure/eraser.ts'
export type { ErasedTopic } from './erasure/types.ts'
export { UNPOOLED_MEMORY } from './segment/tail-cache.ts'
