// The optional parts of a cluster that `security init` can configure.
import { pathToFileURL } from 'node:url'
import { formatAddress, parseAddress } from '@millrace/base'
import { BROKER_KEYS, type Properties } from '@millrace/settings'
import { UsageError } from '../failure.ts'
import type { NodeLayout } from './node-layout.ts'

const REGISTRY = 'schema.registry.listener'
const CONSOLE = 'console.listener'
const BUCKET = 'remote.log.storage.url'
const NAME = 'cluster.name'

export interface Extras {
  readonly registry?: boolean
  readonly console?: boolean
  /** The value of `remote.log.storage.url`. */
  readonly bucket?: string
  readonly name?: string
}

/** Returns the URL for `--bucket`, which may also name a directory. */
export function bucketUrl(text: string): string {
  const url = text === '' || /^\w\w+:/.test(text) ? text : pathToFileURL(text).href
  const problem = BROKER_KEYS.get(BUCKET)?.problem(url) ?? null
  if (problem === null && url !== '') return url
  throw new UsageError(`--bucket ${problem ?? 'is empty'}`, 'Use a URL such as s3://my-bucket/prod, or a directory.')
}

/** Reads the optional parts (`Extras`) from a node's settings. */
export function readExtras(node: Properties): Extras {
  const [bucket, name] = [node.get(BUCKET), node.get(NAME)]
  return {
    ...(node.get(REGISTRY) && { registry: true }),
    ...(node.get(CONSOLE) && { console: true }),
    ...(bucket && { bucket }),
    ...(name && { name }),
  }
}

/** Returns the node settings that enable the optional parts in `extras`. An existing listener keeps its address. */
export function extraSettings(extras: Extras, layout: NodeLayout, present?: Properties | null): Record<string, string> {
  return {
    ...(extras.name !== undefined && { [NAME]: extras.name }),
    ...(extras.registry && { [REGISTRY]: present?.get(REGISTRY) || layout.registry }),
    ...(extras.console && { [CONSOLE]: present?.get(CONSOLE) || layout.console }),
    ...(extras.bucket !== undefined && { [BUCKET]: extras.bucket }),
  }
}

/** Returns the URLs of the services in the settings of a node. Each list is empty or has one URL. */
export function serviceUrls(node: Properties | null, { hosts }: NodeLayout): Record<'registry' | 'console', string[]> {
  const urls = (key: string): string[] => {
    const address = parseAddress(node?.get(key) ?? '')
    if (address === null) return []
    const host = ['', '0.0.0.0', '::'].includes(address.host) ? (hosts[0] as string) : address.host
    return [`https://${formatAddress({ ...address, host })}`]
  }
  return { registry: urls(REGISTRY), console: urls(CONSOLE) }
}
