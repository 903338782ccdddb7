import type { Admin } from '@millrace/client'
import type { CheckResult } from '@millrace/diagnostics'
import { TOPIC_KEYS } from '@millrace/settings'
import type { BundleContents } from './contents.ts'

const LIMITS = { timeoutMs: 10_000 }
const TOPICS_PER_REQUEST = 200

/**
 * The checks whose findings are safe to put in a bundle, because they contain only names and numbers. Other checks can
 * quote a setting's value or an object store error.
 *
 * The `retries` check is safe because it omits application error messages by default.
 */
const QUOTABLE_CHECKS: ReadonlySet<CheckResult['check']> = new Set([
  'addresses',
  'bucket',
  'budgets',
  'certificates',
  'clocks',
  'controllers',
  'disks',
  'integrity',
  'partitions',
  'permissions',
  'requests',
  'retries',
  'topics',
  'versions',
])

/** Adds the cluster and topic information that is available through the admin API. */
export async function addClusterFiles(bundle: BundleContents, admin: Admin): Promise<void> {
  const cluster = await bundle.attempt('the brokers', admin.describeCluster({ ...LIMITS, includeFenced: true }))
  const features = await bundle.attempt('the feature levels', admin.features.describe(LIMITS))
  await bundle.attempt('the topics or their settings', addTopics(bundle, admin))
  // Send this request last, because it blocks the connection if there is no active controller.
  const quorum = await bundle.attempt('the state of the quorum', admin.quorum.describe(LIMITS))
  bundle.addJson('cluster.json', { ...cluster, features, quorum })
}

async function addTopics(bundle: BundleContents, admin: Admin): Promise<void> {
  const topics = await admin.listTopics(LIMITS)
  bundle.addLines(
    'topics.jsonl',
    topics.map((topic) => JSON.stringify(topic)),
  )
  bundle.leftOut.push({ what: 'any topics that this user may not describe', why: 'The brokers do not list them.' })
  const lines: string[] = []
  for (let start = 0; start < topics.length; start += TOPICS_PER_REQUEST) {
    const resources = topics
      .slice(start, start + TOPICS_PER_REQUEST)
      .map(({ name }) => ({ type: 'topic' as const, name }))
    const described = await admin.configs.describe(resources, { ...LIMITS, documentation: false })
    for (const [at, entries] of described.entries()) {
      const own = entries.filter(({ source }) => source === 'topic')
      const settings = Object.fromEntries(own.map(({ name, value }) => [name, TOPIC_KEYS.has(name) ? value : null]))
      lines.push(JSON.stringify({ topic: resources[at]?.name, settings }))
    }
  }
  bundle.addLines('topic-settings.jsonl', lines)
}

/** Adds the findings of `doctor`. For checks outside `QUOTABLE_CHECKS`, only the severity is included. */
export function addFindings(bundle: BundleContents, findings: readonly CheckResult[]): void {
  const isQuotable = ({ check }: CheckResult): boolean => QUOTABLE_CHECKS.has(check)
  const shared = findings.map((finding) => {
    const { check, severity, message, fix } = finding
    return isQuotable(finding) ? { check, severity, message, fix } : { check, severity }
  })
  bundle.addJson('findings.json', shared)
  const shortened = findings.filter((finding) => !isQuotable(finding)).map(({ check }) => check)
  bundle.addUnlisted('the messages of these checks of millrace doctor', shortened)
}
