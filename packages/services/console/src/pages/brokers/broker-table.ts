import { countText, html, type Markup, momentText, sizeText, speedText } from '@millrace/base'
import type { BrokerState, ClusterSnapshot } from '@millrace/diagnostics'
import { shareBar } from '../../charts/share-bar.ts'
import { buildUrl } from '../page.ts'

const DAY_MS = 86_400_000

/** Renders a table of brokers with their leader counts, disk usage and traffic. */
export function brokerTable(
  brokers: readonly BrokerState[],
  { controller, takenMs }: ClusterSnapshot,
  caption: Markup | null = null,
): Markup {
  return html`<table class="list">
    ${caption}
    <thead>
      <tr>
        <th>Broker</th>
        <th class="wide">Rack</th>
        <th class="r wide">Leaders</th>
        <th class="r wide">Replicas</th>
        <th class="r">Out-of-sync replicas</th>
        <th class="r wide">Bytes in</th>
        <th class="r wide">Bytes out</th>
        <th>Disk usage</th>
        <th class="r wide">Growth</th>
        <th class="r">Full</th>
      </tr>
    </thead>
    <tbody>
      ${brokers.map((broker) => row(broker, broker.id === controller, takenMs))}
    </tbody>
  </table>`
}

function row(broker: BrokerState, isController: boolean, nowMs: number): Markup {
  const { id, rack, isRunning, leaders, replicas, replicasBehind, writtenPerSecond, readPerSecond } = broker
  return html`<tr>
    <th scope="row">
      <a href="${buildUrl(['brokers', String(id)])}">${id}</a>
      ${!isRunning && html`<span class="err is">stopped</span>`}
      ${broker.demotion !== undefined && html`<span class="warn is">${broker.demotion.stage}</span>`}
      ${isController && html`<small class="wide">controller</small>`}
    </th>
    <td class="wide">${rack}</td>
    <td class="r wide">${countText(leaders)}</td>
    <td class="r wide">${countText(replicas)}</td>
    <td class="r">${replicasBehind === 0 ? '0' : html`<span class="warn">${countText(replicasBehind)}</span>`}</td>
    <td class="r wide">${writtenPerSecond === null ? '' : speedText(writtenPerSecond)}</td>
    <td class="r wide">${readPerSecond === null ? '' : speedText(readPerSecond)}</td>
    <td class="nb">${renderDisk(broker, nowMs)}</td>
    <td class="r wide">${growthText(broker)}</td>
    <td class="r">${fullText(broker, nowMs)}</td>
  </tr>`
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
