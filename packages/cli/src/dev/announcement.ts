import { formatAddress, isLoopback, namedCommand, pluralize } from '@millrace/base'
import { print, printJson } from '../output.ts'
import { box } from '../tables.ts'
import { withProgramName } from '../program-name.ts'
import { type DevCluster, type DevOptions, LOOPBACK, ownUrl, REGISTRY_PORT } from './cluster.ts'
import type { DevNodes } from './listeners.ts'

/** A development cluster that is ready, with the addresses of its services. */
export interface ReadyCluster extends DevNodes {
  readonly cluster: DevCluster
  readonly topics: readonly string[]
  readonly worker: string | null
  readonly registry: string | null
  readonly console: string | null
  readonly seconds: number
}

/** Prints how to use the cluster: in a box, or as one line of JSON. */
export function announce(ready: ReadyCluster, options: DevOptions): void {
  if (options.json === true) printJson(toJson(ready, options))
  else print(`${box(formatBanner(ready, options))}\n`)
}

function toJson(ready: ReadyCluster, { host }: DevOptions): object {
  const { cluster, nodes, local, advertised, topics, worker, registry, console, seconds } = ready
  return {
    ready: true,
    bootstrap: advertised[0],
    advertised,
    local: local.join(),
    http: nodes.map(({ http }) => ownUrl(host, http)),
    peers: nodes.map(({ peer }) => formatAddress({ host: LOOPBACK, port: peer })),
    nodes: nodes.length,
    data: cluster.dir,
    persistent: cluster.persistent,
    topic: topics.at(-1),
    topics,
    ...(worker !== null && { connect: worker }),
    ...(registry !== null && { registry }),
    ...(console !== null && { console }),
    seconds: Number(seconds.toFixed(3)),
  }
}

function formatBanner(ready: ReadyCluster, options: DevOptions): readonly string[] {
  const { cluster, nodes, local, advertised, topics, worker, registry, console, seconds } = ready
  const { host = LOOPBACK } = options
  const [topic = 'TOPIC'] = topics
  const at = local[0] === `${LOOPBACK}:9092` ? '' : ` -b ${local[0]}`
  return [
    `Millrace is ready: ${pluralize(nodes.length, 'node')} in ${seconds.toFixed(1)} s`,
    '',
    ...(console === null ? [] : [`console    ${console} shows all of this in a browser`]),
    ...advertised.map((bootstrap, index) => `${index === 0 ? 'bootstrap' : 'or       '}  ${bootstrap}`),
    ...(isLoopback(host) ? [] : [`open       on ${host} without authentication: every client has full access`]),
    ...(topics.length <= 1 ? [] : [`topics     ${topics.join(', ')}`]),
    `data       ${dataText(cluster)}`,
    `produce    ${withProgramName(namedCommand('produce', topic, at.trim(), '--value "hello"'))}`,
    `consume    ${withProgramName(namedCommand('consume', topic, at.trim()))}`,
    `or         kcat -C -b ${local[0]} -t ${topic} -e`,
    `watch      ${ownUrl(host, nodes[0]?.http ?? 0)}/groups and /metrics`,
    ...(registry === null ? [] : [registryLine(registry, options)]),
    ...(worker === null ? [] : [`connect    ${worker}, ${withProgramName('millrace connector')} --help`]),
    `also uses  ${nodes.length === 1 ? 'port' : 'ports'} ${nodes.map(({ peer }) => peer).join(', ')} between controllers`,
    'stop       Ctrl-C',
  ]
}

function dataText({ dir, persistent }: DevCluster): string {
  if (dir === null) return 'in memory, lost on exit (--data DIR keeps it)'
  return persistent ? `${dir}, persistent` : `${dir}, removed on exit (--data DIR keeps it)`
}

function registryLine(url: string, { port, registryPort }: DevOptions): string {
  const hasMoved = port !== 0 && registryPort === undefined && !url.endsWith(`:${REGISTRY_PORT}`)
  return `schemas    ${url} is a schema registry${hasMoved ? `, because port ${REGISTRY_PORT} is in use` : ''}`
}
