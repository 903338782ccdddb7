import type { Client, TlsOptions } from '@millrace/client'
import { endingCertificates } from '../doctor/certificates.ts'
import type { Finding } from '../finding.ts'

const EVERY_MS = 3_600_000
/** After a cluster has not answered. */
const AGAIN_MS = 60_000

export interface CertificateWatchOptions {
  readonly client: Client
  /** As clients of the cluster connect. */
  readonly tls: TlsOptions
  /** Gets what ends soon, as `ClusterWatch.report` does. */
  report(source: string, findings: readonly Finding[]): void
}

/** Looks once an hour whether certificates of brokers end soon. Returns what stops it. */
export function watchCertificates({ client, tls, report }: CertificateWatchOptions): () => void {
  let timer: NodeJS.Timeout | null = null
  let isStopped = false
  const look = async (): Promise<void> => {
    const { brokers } = await client.admin.describeCluster()
    const found = await endingCertificates(brokers, tls)
    if (!isStopped) report('certificates', found)
  }
  const begin = (): void => {
    const again = (afterMs: number): void => {
      if (!isStopped) timer = setTimeout(begin, afterMs).unref()
    }
    void look().then(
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
