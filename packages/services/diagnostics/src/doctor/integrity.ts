import { durationText, errorMessage } from '@millrace/base'
import type { Admin, BrokerIntegrity } from '@millrace/client'
import { diagnoseIntegrity } from '../judge/integrity.ts'
import { formatNames } from '../text.ts'
import type { CheckResult } from './check-result.ts'

const check = 'integrity'
const TIMEOUT_MS = 3_000

/** Reports damage, repairs and the longest wait for a check. Returns nothing if no broker can scrub. */
export async function checkIntegrity(
  admin: Admin,
  brokers: readonly { readonly id: number }[],
): Promise<readonly CheckResult[]> {
  const results = await Promise.allSettled(
    brokers.map(({ id }) => admin.integrity.describe(id, { timeoutMs: TIMEOUT_MS })),
  )
  const known = results.flatMap((result) => (result.status === 'fulfilled' ? (result.value ?? []) : []))
  const failure = results.find((result) => result.status === 'rejected')
  if (known.length === 0 && failure !== undefined) throw failure.reason
  if (known.length === 0) return []
  const found = known.flatMap(toResults)
  if (failure !== undefined)
    return [
      ...found,
      {
        check,
        severity: 'warning',
        message: `Not every broker was checked: ${errorMessage(failure.reason)}`,
        fix: null,
      },
    ]
  if (found.some(({ severity }) => severity === 'problem')) return found
  const age = durationText(Math.max(...known.map(({ oldestCheckAgeMs }) => oldestCheckAgeMs)))
  const off = known.some(({ intervalMs }) => intervalMs === 0) ? ' Background scrubbing is off.' : ''

  return [
    ...found,
    {
      check,
      severity: 'ok',
      message: `No damage awaits a repair, and no replica has waited for a check for more than ${age}.${off}`,
      fix: null,
    },
  ]
}

function toResults(integrity: BrokerIntegrity): readonly CheckResult[] {
  const names = new Set(integrity.repaired.map(({ topic, partition }) => `${topic ?? '(hidden topic)'}-${partition}`))
  return diagnoseIntegrity(integrity).map(({ kind, severity, message, fix }) => ({
    check,
    severity,
    message: kind === 'segment-repaired' ? `${message} Repaired: ${formatNames([...names])}.` : message,
    fix,
  }))
}
