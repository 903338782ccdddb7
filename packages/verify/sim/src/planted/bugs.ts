import { type PlantedBug, bug } from './bug.ts'
import { CLIENT_BUGS } from './client-bugs.ts'
import { CONSUMER_BUGS } from './consumer-bugs.ts'
import { CONTROLLER_BUGS } from './controller-bugs.ts'
import { COMPARISON_BUGS, MAINTENANCE_BUGS, REACHABILITY_BUGS, SICK_BUGS } from './degraded-bugs.ts'
import { FETCH_SESSION_BUGS } from './fetch-session-bugs.ts'
import { GROUP_BUGS } from './group-bugs.ts'
import { IDENTITY_BUGS } from './identity-bugs.ts'
import { IO_BUGS } from './io-bugs.ts'
import { LIMIT_BUGS } from './limit-bugs.ts'
import { MIGRATION_BUGS } from './migration-bugs.ts'
import { MOVE_BUGS } from './move-bugs.ts'
import { PRODUCER_BUGS } from './producer-bugs.ts'
import { QUEUE_BUGS } from './queue-bugs.ts'
import { RAFT_BUGS } from './raft-bugs.ts'
import { REPLICATION_BUGS } from './replication-bugs.ts'
import { RESILIENCE_BUGS } from './resilience-bugs.ts'
import { RECOVERY_BUGS } from './recovery-bugs.ts'
import { RESTORE_BUGS } from './restore-bugs.ts'
import { SCHEDULE_BUGS } from './schedule-bugs.ts'
import { SERVICE_BUGS } from './service-bugs.ts'
import { STORAGE_BUGS } from './storage-bugs.ts'
import { STREAMS_BUGS } from './streams-bugs.ts'
import { TIERED_BUGS } from './tiered-bugs.ts'
import { TRANSACTION_BUGS } from './transaction-bugs.ts'
import { UNDELETE_BUGS } from './undelete-bugs.ts'
import { ERASURE_BUGS } from './erasure-bugs.ts'
import { SCRUB_BUGS } from './scrub-bugs.ts'
import { BACKUP_BUGS } from './backup-bugs.ts'

/** The planted bugs, grouped by the component that they break. */
export const BUG_GROUPS: ReadonlyMap<string, readonly PlantedBug[]> = new Map([
  ['raft', RAFT_BUGS],
  ['replication', REPLICATION_BUGS],
  ['controller', CONTROLLER_BUGS],
  ['identity', IDENTITY_BUGS],
  ['storage', STORAGE_BUGS],
  ['io', IO_BUGS],
  ['producer', PRODUCER_BUGS],
  ['group', GROUP_BUGS],
  ['fetch-session', FETCH_SESSION_BUGS],
  ['transaction', TRANSACTION_BUGS],
  ['client', CLIENT_BUGS],
  ['consumers', CONSUMER_BUGS],
  ['queues', QUEUE_BUGS],
  ['tiered', TIERED_BUGS],
  ['restores', RESTORE_BUGS],
  ['backups', BACKUP_BUGS],
  ['recovery', RECOVERY_BUGS],
  ['undeletes', UNDELETE_BUGS],
  ['schedules', SCHEDULE_BUGS],
  ['services', SERVICE_BUGS],
  ['streams', STREAMS_BUGS],
  ['migration', MIGRATION_BUGS],
  ['moves', MOVE_BUGS],
  ['resilience', RESILIENCE_BUGS],
  ['sick', SICK_BUGS],
  ['reachability', REACHABILITY_BUGS],
  ['comparison', COMPARISON_BUGS],
  ['maintenance', MAINTENANCE_BUGS],
  ['scrub', SCRUB_BUGS],
  ['erasure', ERASURE_BUGS],
  ['limits', LIMIT_BUGS],
])

export const PLANTED_BUGS: readonly PlantedBug[] = [...BUG_GROUPS.values()].flat()

/** Bugs in the runtime's I/O layer. The simulator replaces that layer, so only real nodes can have them. */
export const HOST_BUGS: readonly PlantedBug[] = [
  bug('records are acknowledged before they are synced', [
    'cluster/runtime/src/disk/node-disk.ts',
    'overwrite: O_RDWR | O_CREAT | O_DSYNC,',
    'overwrite: O_RDWR | O_CREAT | (O_DSYNC & 0),',
  ]),
]
