import { fromCallback, MillraceError, parentPath } from '@millrace/base'
import { type RepairOutcome, repairLog, type RepairRequest } from '@millrace/storage'
import type { LockDirectory } from './directories.ts'

export type LogRepair = Exclude<RepairOutcome, { readonly kind: 'open' }>

/** Repairs a partition's damaged log offline. Rejects if the node is running, or was not stopped cleanly. */
export async function repairPartitionLog(request: RepairRequest, lock: LockDirectory): Promise<LogRepair> {
  const directory = parentPath(request.dir)
  await lock(directory)
  const outcome = await fromCallback<RepairOutcome>((done) => repairLog(request, done))
  if (outcome.kind !== 'open') return outcome
  throw new MillraceError('REQUEST_REFUSED', `The log directory ${directory} was not closed cleanly.`, {
    fix: 'Start its node, wait until it serves, and stop it with SIGTERM or Ctrl-C. Then repair the log.',
  })
}
