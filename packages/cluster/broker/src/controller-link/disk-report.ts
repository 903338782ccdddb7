import type { Uuid } from '@millrace/base'
import type { OfflineDirectory } from '@millrace/metadata'
import type { BrokerDisks, DamagedPartition, DirectoryGeneration, Heartbeat, TypeOf } from '@millrace/rpc'

/** What this broker reports to the controller about its disks. Read for every registration and heartbeat. */
export interface DiskReport {
  /** Partitions that lost records, as recovery found at startup. */
  readonly damaged: readonly TypeOf<typeof DamagedPartition>[]
  readonly usedProducerIds?: { readonly next: number }
  offlineDirectories(): readonly OfflineDirectory[]
  fullDirectories(): readonly Uuid[]
  details?(): BrokerDisks
  generations(): readonly DirectoryGeneration[]
}

/** The offline directories, as registrations and heartbeats name them. */
export function offlineFields(disks: DiskReport | null): Pick<Heartbeat, 'offlineDirectories' | 'offlinePaths'> {
  const offline = disks?.offlineDirectories() ?? []
  return {
    offlineDirectories: offline.map(({ directoryId }) => directoryId),
    offlinePaths: offline.map(({ path }) => path),
  }
}
