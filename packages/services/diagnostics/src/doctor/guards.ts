import { asBuffer, listText } from '@millrace/base'
import type { Admin, GroupDescription, GroupMember } from '@millrace/client'
import { decodeSubscription } from '@millrace/client/internal'
import { type CheckResult, orOk } from './check-result.ts'

const SETTING = 'strict.guards.enable'

/** What a Connect worker tells its group about its guards. */
interface WorkerGuards {
  /** The connectors without strict guards. */
  readonly lenient?: readonly string[]
}

/** Lists the running connectors that only warn where data can be lost. */
export async function checkGuards(admin: Admin): Promise<readonly CheckResult[]> {
  const ids = (await admin.groups.list({ describableOnly: true }))
    .filter(({ protocolType }) => protocolType === 'connect')
    .map(({ groupId }) => groupId)
  const groups = ids.length === 0 ? [] : await admin.groups.describe(ids, { raw: true })
  return orOk('guards', groups.flatMap(checkWorkers), 'No running connector lacks strict guards.')
}

function checkWorkers({ groupId, protocolType, members }: GroupDescription): readonly CheckResult[] {
  const workers = members.map(readGuards)
  const connectors = [...new Set(workers.flatMap((worker) => worker.lenient ?? []))]
  if (connectors.length > 0)
    return lenient(
      'connector',
      connectors,
      `Set ${SETTING}=true for the workers of group ${groupId}, and do not override it.`,
    )
  if (workers.every((worker) => worker.lenient !== undefined)) return []
  const message = `Not checked: the ${protocolType} workers of group ${groupId} are rebalancing, or do not report their guards.`
  return [{ check: 'guards', severity: 'warning', message, fix: null }]
}

function readGuards({ raw }: GroupMember): WorkerGuards {
  try {
    const { userData } = decodeSubscription(raw?.metadata ?? new Uint8Array())
    return { ...(JSON.parse(asBuffer(userData ?? new Uint8Array()).toString()) as WorkerGuards) }
  } catch {
    // Kafka Connect has another format, and a rebalancing group has no metadata.
    return {}
  }
}

function lenient(kind: string, names: readonly string[], fix: string): readonly CheckResult[] {
  if (names.length === 0) return []
  const message = `Strict guards are off for ${kind}${names.length === 1 ? '' : 's'} ${listText(names)}, so actions that can lose data only cause a warning.`
  return [{ check: 'guards', severity: 'warning', message, fix }]
}
