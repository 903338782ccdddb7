export * from './activity.ts'
export * from './can-stop.ts'
export * from './collections.ts'
export * from './companions.ts'
export { Fifo } from './fifo.ts'
export { firstIndex } from './first-index.ts'
export type * from './invalid-records.ts'
export { Heap } from './heap.ts'
export * from './histogram.ts'
export * from './ids.ts'
export * from './int64.ts'
export * from './machines.ts'
export * from './names.ts'
export { partitionKey, partitionName } from './partition-names.ts'
export * from './move-blockers.ts'
export * from './replica-planner.ts'
export * from './version.ts'
export * from './disk/disk-advice.ts'
export * from './disk/disk-watchdog.ts'
export { baseName, parentPath } from './disk/paths.ts'
export * from './disk/reserved-space.ts'
export * from './disk/small-file.ts'
export * from './disk/retry.ts'
export * as argument from './errors/arguments.ts'
export * from './errors/assert.ts'
export * from './errors/error-codes.ts'
export * from './errors/errors.ts'
export { asBuffer } from './memory/as-buffer.ts'
export * from './memory/detached.ts'
export * from './memory/borrows.ts'
export * from './memory/message-memory.ts'
export * from './memory/gather.ts'
export * from './memory/limits.ts'
export * from './memory/peek.ts'
export type { ReadMemory } from './memory/read-memory.ts'
export * from './memory/memory-budgets.ts'
export * from './memory/state-budgets.ts'
export { detachedOwner, type StateCreator, type StateOwner } from './memory/state-creators.ts'
export * from './memory/state-ledger.ts'
export * from './memory/retained.ts'
export * from './net/address.ts'
export * from './net/backoff.ts'
export { HTTP_CHALLENGE, type HttpCredentials, credentialsInUrl, readHttpCredentials } from './net/http-credentials.ts'
export {
  exposesSecrets,
  isLoopback,
  isUnencryptedUrl,
  canonicalAddress,
  remoteAddress,
  sameAddress,
} from './net/ip-address.ts'
export { pemText } from './net/pem.ts'
export * from './net/tls.ts'
export { commandText, namedCommand, optionText } from './text/command-text.ts'
export * from './text/counts.ts'
export * as decimal from './text/decimal.ts'
export * from './text/durations.ts'
export * from './text/encodings.ts'
export {
  isIntegerText,
  isJsonObject,
  isRawNumber,
  isUnsafeInteger,
  type NumberReader,
  parseExactJson,
  parseJsonNumbers,
  rawNumber,
  significantDigits,
} from './text/exact-json.ts'
export * from './text/exposition.ts'
export * from './text/leave-reason.ts'
export { LongIntegerJson } from './text/long-integers.ts'
export { html, Markup, type MarkupPart, scriptData } from './text/markup.ts'
export { bySimilarity, nearestName } from './text/nearest-name.ts'
export { patternCost } from './text/pattern-cost.ts'
export { decodeProperties, parseProperties, type Property, propertyText, variableValue } from './text/properties.ts'
export * from './text/setting-value.ts'
export * from './text/sizes.ts'
export * from './text/time-input.ts'
export * from './text/times.ts'
export * from './world/coordinator-machine.ts'
export { Draw } from './world/draw.ts'
export { fromCallback } from './world/from-callback.ts'
export * from './world/raft-entry.ts'
export * from './world/rate-limited-log.ts'
export * from './world/steps.ts'
export * from './world/ticks.ts'
export * from './world/token-bucket.ts'
export * from './world/world.ts'
export type * from './world/object-store.ts'
export * from './world/object-calls.ts'
export {
  OVERDUE_MS,
  RECOVERY_FILE,
  RESTORE_COUNT_SETTING,
  RESTORE_GAP,
  RESTORE_OFFSET_GAP,
  withoutRestoreGaps,
  estimateRecords,
  firstUnread,
  type OffsetSpan,
  restoreCount,
  UNDELETE_GAP,
  undeleteCount,
} from './restores.ts'
export { HEALTH } from './health-thresholds.ts'
export { NO_CONTROLLER_FIX } from './quorum-advice.ts'
