import type { Finding } from '../finding.ts'

/** What one check found. */
export interface CheckResult {
  readonly check:
    | 'certificates'
    | 'addresses'
    | 'controllers'
    | 'brokers'
    | 'partitions'
    | 'integrity'
    | 'topics'
    | 'disks'
    | 'requests'
    | 'budgets'
    | 'validation'
    | 'groups'
    | 'retries'
    | 'bucket'
    | 'backups'
    | 'settings'
    | 'versions'
    | 'clocks'
    | 'permissions'
  /**
   * `problem` means that something is failing now. `warning` means that something needs attention or could not be
   * checked.
   */
  readonly severity: 'ok' | 'warning' | 'problem'
  readonly message: string
  /** The suggested fix, or null if none is needed. */
  readonly fix: string | null
}

/** The results of a check: the given findings, or a single `ok` if there are none. */
export function orOk(
  check: CheckResult['check'],
  found: readonly CheckResult[],
  message: string,
): readonly CheckResult[] {
  return found.length > 0 ? found : [{ check, severity: 'ok', message, fix: null }]
}

export function toResults(check: CheckResult['check'], findings: readonly Finding[]): readonly CheckResult[] {
  return findings.map(({ severity, message, fix }) => ({ check, severity, message, fix }))
}
