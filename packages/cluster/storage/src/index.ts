export { DEFAULT_LOG_CONFIG } from './log/config.ts'
export { REMOTE_CACHE } from './disk/file-names.ts'
export type { LargeState } from './log/large-state.ts'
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
  LogConfig,
  LogDirectory,
  LogDirectoryOptions,
  LogEvents,
  LogInspection,
  LogSlice,
  OpenedLogs,
  PartitionLog,
  ReadMemory,
  TimestampHit,
  TornLog,
} from './types.ts'
export type { LogCopy } from './log-copy-types.ts'
