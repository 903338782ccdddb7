import { pluralize } from '@millrace/base'
import type { Admin } from '@millrace/client'
import {
  diagnoseInvalidWrites,
  diagnoseUnchecked,
  diagnoseValidator,
  invalidWrites,
  parseInvalidRecords,
} from '../judge/invalid-records.ts'
import { type CheckResult, orOk } from './check-result.ts'

/** `doctor` names this many writers, and counts the others. */
const MAX_WRITERS = 10

export interface ValidationReport {
  readonly node: number
  readonly url: string | null
  /** The response of `/invalid-records`; null if there was none. */
  readonly invalidRecords: { readonly status: number; readonly body: string } | null
}

/** Names the writers of invalid records in the topics that the user may describe. */
export async function checkValidation(
  admin: Pick<Admin, 'listTopics'>,
  nodes: readonly ValidationReport[],
): Promise<readonly CheckResult[]> {
  const check = 'validation'
  const reports = nodes.flatMap(({ invalidRecords }) => parseInvalidRecords(invalidRecords?.body ?? '') ?? [])
  // Apache Kafka does not validate, and `checkRequests` explains why no node has responded.
  if (reports.length === 0) return []
  const visible = new Set((await admin.listTopics()).map(({ name }) => name))
  const writes = invalidWrites(reports).filter(({ last }) => visible.has(last.topic))
  const found = [
    ...reports.flatMap(diagnoseValidator),
    ...writes.slice(0, MAX_WRITERS).map((own) => diagnoseInvalidWrites(own, Date.now())),
    ...diagnoseUnchecked(reports, Date.now()).filter(({ subject }) => visible.has(subject?.name ?? '')),
  ].map(({ severity, message, fix }): CheckResult => ({ check, severity, message, fix }))
  const warn = (message: string, fix: string): void => void found.push({ check, severity: 'warning', message, fix })
  if (writes.length > MAX_WRITERS)
    warn(
      `${pluralize(writes.length - MAX_WRITERS, 'more client has', 'more clients have')} sent invalid records.`,
      'The console lists them on the page of each topic.',
    )
  for (const { node, url, invalidRecords } of nodes)
    if (url !== null && invalidRecords?.status !== 200 && invalidRecords?.status !== 404)
      warn(`Broker ${node} did not report the writers of invalid records.`, 'Fix the other problems first.')
  return orOk(
    check,
    found,
    'No broker has found an invalid record in your topics in the last day, or since it started.',
  )
}
