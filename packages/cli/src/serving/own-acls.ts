import type { Logger } from '@millrace/base'

const EVERY_MS = 15_000
const REMINDER_MS = 600_000

interface OwnAclsOptions {
  readonly log: Logger
  /** Resolves with an error for each missing ACL. */
  readonly check: () => Promise<readonly Error[]>
  readonly report?: (missing: readonly Error[]) => void
}

/**
 * Warns about ACLs that the service's own user lacks, checking at startup and then periodically. Returns a function
 * that stops the checks.
 */
export function watchOwnAcls({ log, check, report }: OwnAclsOptions): () => void {
  let warnedMs: ReadonlyMap<string, number> = new Map()
  let timer: NodeJS.Timeout | undefined
  let isStopped = false
  const warn = ({ message }: Error): readonly [string, number] => {
    const [now, last] = [performance.now(), warnedMs.get(message) ?? -Infinity]
    if (now - last < REMINDER_MS) return [message, last]
    log.warn({ error: message }, 'an ACL is missing')
    return [message, now]
  }
  const run = async (): Promise<void> => {
    // Ignore errors, because the service already reports an unreachable cluster.
    const missing = await check().catch(() => null)
    if (isStopped) return
    timer = setTimeout(() => void run(), EVERY_MS).unref()
    if (missing === null) return
    warnedMs = new Map(missing.map(warn))
    report?.(missing)
  }
  void run()
  return () => {
    isStopped = true
    clearTimeout(timer)
  }
}
