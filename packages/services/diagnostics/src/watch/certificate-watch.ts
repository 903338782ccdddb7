import type { Client, TlsOptions } from '@millrace/client'
import { expiringCertificates } from '../doctor/certificates.ts'
import type { Finding } from '../finding.ts'

const EVERY_MS = 3_600_000
/** The retry delay after the cluster did not respond. */
const AGAIN_MS = 60_000

export interface CertificateWatchOptions {
  readonly client: Client
  /** The TLS options that the cluster's clients use. */
  readonly tls: TlsOptions
  /** Receives the expiring certificates, like `ClusterWatch.report`. */
  report(source: string, findings: readonly Finding[]): void
}

/** Checks hourly whether broker certificates are about to expire. Returns a function that stops the checks. */
export function watchCertificates({ client, tls, report }: CertificateWatchOptions): () => void {
  let timer: NodeJS.Timeout | null = null
  let isStopped = false
  const poll = async (): Promise<void> => {
    const { brokers } = await client.admin.describeCluster()
    const found = await expiringCertificates(brokers, tls)
    if (!isStopped) report('certificates', found)
  }
  const begin = (): void => {
    const again = (afterMs: number): void => {
      if (!isStopped) timer = setTimeout(begin, afterMs).unref()
    }
    void poll().then(
      () => again(EVERY_MS),
      () => again(AGAIN_MS),
    )
  }
  begin()
  return () => {
    isStopped = true
    if (timer !== null) clearTimeout(timer)
  }
}
