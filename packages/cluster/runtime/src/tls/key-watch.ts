import { stat } from 'node:fs/promises'
import { clearInterval, setInterval } from 'node:timers'
import { createSecureContext, type SecureContext } from 'node:tls'
import { type Logger, MillraceError, type NodeCertificates, type TlsSettings } from '@millrace/base'
import { type KeyMaterial, readKeyMaterial, watchedFiles } from './key-files.ts'
import { renewalProblem } from './renewal.ts'

/**
 * How often the mtime and size of the key files are polled. File system notifications would miss changes to the
 * symlinks that Kubernetes uses for secrets.
 */
const INTERVAL_MS = 5000
/**
 * The number of checks after which rejected files are tried again. The cause may be temporary: a certificate that was
 * not valid yet, a wrong clock, or a busy disk.
 */
const CHECKS_UNTIL_RETRY = 12
const DAY_MS = 86_400_000
const SOON_DAYS = 14

/** What a {@link KeyWatch} needs. */
export interface KeyWatchOptions {
  readonly settings: TlsSettings
  readonly log: Logger
  /** The rules for recognizing node certificates on the peer listener, or null for a client listener. */
  readonly nodes: NodeCertificates | null
}

/**
 * A listener's current keys and certificates, reloaded when their files change. New files are ignored if they are
 * unusable or peers would reject them.
 */
export class KeyWatch {
  context: SecureContext
  private current: KeyMaterial
  readonly settings: TlsSettings
  private readonly log: Logger
  /** The rules for recognizing node certificates, or null for a client listener. */
  private readonly nodes: NodeCertificates | null
  private seen: string
  /** Why the key files on disk were rejected at the last reload, or null if they were accepted. */
  private rejection: string | null = null
  private checksSinceReading = 0
  private timer: NodeJS.Timeout | null = null
  private warnedMs = 0
  /** The change callbacks, one for each port that presents the certificate. */
  private readonly users = new Set<() => void>()

  private constructor(
    { settings, log, nodes }: KeyWatchOptions,
    read: { readonly material: KeyMaterial; readonly seen: string },
  ) {
    this.settings = settings
    this.log = log
    this.nodes = nodes
    this.current = read.material
    this.seen = read.seen
    this.context = createSecureContext(read.material.options)
    this.warnBeforeExpiry()
  }

  /** Loads the key files. If they are unusable, rejects with a `MillraceError` that names the setting. */
  static async open(options: KeyWatchOptions): Promise<KeyWatch> {
    const seen = await fingerprintFiles(options.settings)
    return new KeyWatch(options, { material: await readKeyMaterial(options.settings), seen })
  }

  get options(): KeyMaterial['options'] {
    return this.current.options
  }

  get certificate(): KeyMaterial['certificate'] {
    return this.current.certificate
  }

  /** The earliest expiry time in the certificate chain, in milliseconds since 1970. */
  get endMs(): number {
    return Math.min(...this.current.chain.map(({ validTo }) => Date.parse(validTo)))
  }

  /** Whether any port presents the certificate. The files are watched only while one does. */
  get isInUse(): boolean {
    return this.users.size > 0
  }

  /** Calls `changed` after the keys were replaced, until `stop`. Several ports can use the same keys. */
  start(changed: () => void, intervalMs = INTERVAL_MS): void {
    this.users.add(changed)
    this.timer ??= setInterval(() => void this.check(), intervalMs).unref()
  }

  /** Unregisters `changed`, or all callbacks if it is omitted. */
  stop(changed?: () => void): void {
    if (changed === undefined) this.users.clear()
    else this.users.delete(changed)
    if (this.isInUse || this.timer === null) return
    clearInterval(this.timer)
    this.timer = null
  }

  private async check(): Promise<void> {
    if (performance.now() - this.warnedMs > DAY_MS) this.warnBeforeExpiry()
    const seen = await fingerprintFiles(this.settings)
    const isChanged = seen !== this.seen
    const isRetry = this.rejection !== null && ++this.checksSinceReading >= CHECKS_UNTIL_RETRY
    if ((!isChanged && !isRetry) || this.timer === null) return
    this.seen = seen
    this.checksSinceReading = 0
    const { listener } = this.settings
    try {
      const material = await this.reload()
      this.context = createSecureContext(material.options)
      this.current = material
      this.rejection = null
      for (const changed of this.users) changed()
    } catch (error) {
      const { message } = error as Error
      if (isChanged || message !== this.rejection)
        this.log.error(
          { listener, error },
          `listener ${listener} keeps its certificate, because the new one cannot be used`,
        )
      this.rejection = message
      return
    }
    const { validTo } = this.current.certificate
    this.log.info(
      { listener, validTo },
      `listener ${listener} uses the new certificate; existing connections stay open`,
    )
    this.warnBeforeExpiry()
  }

  /** Reads and validates the new keys. Rejects if the current keys must be kept. */
  private async reload(): Promise<KeyMaterial> {
    const material = await readKeyMaterial(this.settings)
    const problem = await renewalProblem(this.current, material, this.nodes)
    if (problem === null) return material
    const files = watchedFiles(this.settings).join(' and ')
    throw new MillraceError('CONFIG_INVALID', `${files}: ${problem}.`, {
      fix: 'Replace it before the node restarts, because a node that starts has no other certificate.',
    })
  }

  private warnBeforeExpiry(): void {
    const { validTo } = this.current.certificate
    this.warnedMs = performance.now()
    const days = Math.floor((Date.parse(validTo) - Date.now()) / DAY_MS)
    const { listener } = this.settings
    if (days < 0)
      this.log.error({ listener, validTo }, `the certificate of listener ${listener} has expired: clients reject it`)
    else if (days < SOON_DAYS)
      this.log.warn(
        { listener, validTo },
        `the certificate of listener ${listener} expires in ${days} days: replace the file`,
      )
  }
}

/** Returns a fingerprint that changes when any of the files is replaced or modified. */
async function fingerprintFiles(settings: TlsSettings): Promise<string> {
  const parts = watchedFiles(settings).map((path) =>
    stat(path).then(
      ({ mtimeMs, size, ino }) => `${mtimeMs}/${size}/${ino}`,
      () => 'missing',
    ),
  )
  return (await Promise.all(parts)).join()
}
