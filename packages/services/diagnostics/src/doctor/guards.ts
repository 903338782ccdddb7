import { asBuffer, listText } from '@millrace/base'
import type { Admin, GroupDescription, GroupMember } from '@millrace/client'
import { decodeSubscription } from '@millrace/client/internal'
import { type CheckResult, orOk } from './check-result.ts'

/** What a streams worker tells its group about its guards. */
interface WorkerGuards {
  readonly strict?: boolean
}

/** Lists the running streams applications that only warn where data can be lost. */
export async function checkGuards(admin: Admin): Promise<readonly CheckResult[]> {
  const ids = (await admin.groups.list({ describableOnly: true }))
    .filter(({ protocolType, type }) => protocolType === 'streams' && type !== 'streams')
    .map(({ groupId }) => groupId)
  const groups = ids.length === 0 ? [] : await admin.groups.describe(ids, { raw: true })
  return orOk('guards', groups.flatMap(checkWorkers), 'No running streams application lacks strict guards.')
}

function checkWorkers({ groupId, protocolType, members }: GroupDescription): readonly CheckResult[] {
  const workers = members.map(readGuards)
  if (workers.some(({ strict }) => strict === false))
    return lenient('streams application', [groupId], 'Run it with strictGuards: true.')
  if (workers.every((worker) => worker.strict !== undefined)) return []
  const message = `Not checked: the ${protocolType} workers of group ${groupId} are rebalancing, or do not report their guards.`
  return [{ check: 'guards', severity: 'warning', message, fix: null }]
}

function readGuards({ raw }: GroupMember): WorkerGuards {
  try {
    const { userData } = decodeSubscription(raw?.metadata ?? new Uint8Array())
    return { ...(JSON.parse(asBuffer(userData ?? new Uint8Array()).toString()) as WorkerGuards) }
  } catch {
    // A rebalancing group has no metadata.
    return {}
  }
}

function lenient(kind: string, names: readonly string[], fix: string): readonly CheckResult[] {
  if (names.length === 0) return []
  const message = `Strict guards are off for ${kind}${names.length === 1 ? '' : 's'} ${listText(names)}, so actions that can lose data only cause a warning.`
  return [{ check: 'guards', severity: 'warning', message, fix }]
}
