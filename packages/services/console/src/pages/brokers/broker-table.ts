import { countText, html, type Markup, type MarkupPart, momentText, sizeText, speedText } from '@millrace/base'
import type { BrokerState, ClusterSnapshot } from '@millrace/diagnostics'
import { shareBar } from '../../charts/share-bar.ts'
import { nameLink } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'

const DAY_MS = 86_400_000

/** Renders a table of brokers with their leader counts, disk usage and traffic. */
export function brokerTable(
  brokers: readonly BrokerState[],
  { controller, takenMs }: ClusterSnapshot,
  heading: { readonly caption?: string; readonly note?: string } = {},
): Markup {
  return dataTable({ style: 'list', ...heading }, brokers, [
    rowHeader('Broker', (broker) => renderName(broker, controller)),
    column('Rack', ({ rack }) => rack, 'wide'),
    column('Leaders', ({ leaders }) => countText(leaders), 'r wide'),
    column('Replicas', ({ replicas }) => countText(replicas), 'r wide'),
    column('Out-of-sync replicas', renderBehind, 'r'),
    column('Bytes in', ({ writtenPerSecond }) => writtenPerSecond !== null && speedText(writtenPerSecond), 'r wide'),
    column('Bytes out', ({ readPerSecond }) => readPerSecond !== null && speedText(readPerSecond), 'r wide'),
    column('Disk usage', (broker) => renderDisk(broker, takenMs), 'nb'),
    column('Growth', growthText, 'r wide'),
    column('Full', (broker) => fullText(broker, takenMs), 'r'),
  ])
}

function renderName(
  { id, isRunning, isCordoned, demotion }: BrokerState,
  controller: ClusterSnapshot['controller'],
): Markup {
  return html`${nameLink('brokers', String(id))} ${!isRunning && html`<span class="err is">stopped</span>`}
  ${isCordoned === true && html`<span class="warn">cordoned</span>`}
  ${demotion !== undefined && html`<span class="warn is">${demotion.stage}</span>`}
  ${id === controller && html`<small class="wide">controller</small>`}`
}

function renderBehind({ replicasBehind }: BrokerState): MarkupPart {
  return replicasBehind === 0 ? '0' : html`<span class="warn">${countText(replicasBehind)}</span>`
}

function renderDisk({ usedBytes, totalBytes, fullAtMs }: BrokerState, nowMs: number): Markup {
  if (usedBytes === null) return html`<span class="soft">unknown</span>`
  const isUrgent = fullAtMs !== null && fullAtMs - nowMs < DAY_MS
  return html`${totalBytes !== null && shareBar(usedBytes / totalBytes, isUrgent ? 'e' : '')}${sizeText(usedBytes)}`
}

/** Formats disk growth, such as `3.8 GB/h`. It is negative if usage is falling. */
export function growthText({ growthBytesPerHour: growth }: BrokerState): string {
  if (growth === null) return ''
  return `${growth < 0 ? '−' : ''}${sizeText(Math.abs(growth))}/h`
}

/**
 * Formats when the disk will be full, treating a year or more as never. A forecast needs the disk size and ten minutes
 * of samples.
 */
export function fullText({ fullAtMs, totalBytes, growthBytesPerHour }: BrokerState, nowMs: number): Markup | string {
  if (fullAtMs === null || fullAtMs - nowMs > 365 * DAY_MS) {
    const why = totalBytes === null ? 'unknown' : growthBytesPerHour === null ? 'measuring' : 'not soon'
    return html`<span class="soft">${why}</span>`
  }
  const text = momentText(fullAtMs, nowMs)
  return fullAtMs - nowMs < DAY_MS ? html`<b class="err">${text}</b>` : text
}
