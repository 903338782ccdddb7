import { type CertificateAuthority, createCa, type KeyPair, loadCa } from '@millrace/certificates'
import { commandText, MillraceError, parseProperties, pemText } from '@millrace/base'
import { parseJaas } from '@millrace/security'
import { randomBytes } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync, readFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UsageError } from '../../failure.ts'
import { print, printError, watchReader } from '../../output.ts'
import { bucketUrl, type Extras, extraSettings, readExtras, serviceUrls } from '../../security/extras.ts'
import {
  EXTERNAL,
  HOST,
  type NodeLayout,
  hostLayouts,
  localLayouts,
  containerLayouts,
  withExternal,
} from '../../security/node-layout.ts'
import {
  type Administrator,
  bootstrapServers,
  clientProperties,
  externalBootstrapServers,
  nodeName,
  nodeProperties,
  PEERS,
  withCa,
  withNewCertificates,
  withSettings,
} from '../../security/properties.ts'
import { propertiesText, readFile } from '../../text-files.ts'

interface Topology {
  readonly nodes?: number
  readonly port?: number
  readonly hosts?: string
  /** The addresses for clients in another network, or an empty string for none. */
  readonly external?: string
  readonly containers?: boolean
}

interface InitOptions extends Topology, Extras {
  readonly admin?: string
  readonly newCa?: boolean
}

const NODES = 3
const MAX_NODES = 99
const OWNER_ONLY = 0o600
/**
 * The mode for files that are mounted into containers. It is world-readable, because the container's user does not own
 * the files. The directory's permissions still keep out other users of the host.
 */
const ALL = 0o644
const CA_FILE = 'authority.pem'
const CA_KEY_FILE = 'authority-key.pem'
const ADMIN = 'admin.properties'
const EXTERNAL_ADMIN = 'admin-external.properties'

/**
 * Writes everything that a secured cluster needs into a directory.
 *
 * Running it again with the same options, or with none, renews the node certificates under the same CA and keeps all
 * other settings. If the nodes or the administrator have changed, the files are regenerated and the old ones are kept
 * as backups.
 */
export function initSecurity(dir: string, options: InitOptions): void {
  watchReader({ outlivesReader: false })
  const path = resolve(dir)
  const known = readExistingSetup(path)
  const admin = options.admin ?? known?.administrator.name ?? 'admin'
  if (!/^[\w.-]+$/.test(admin))
    throw new UsageError(`--admin: "${admin}" is not a valid user name`, 'Use letters, digits, ".", "-" and "_".')
  const topology = known === null ? options : { ...resolveTopology(known, options), ...options }
  const layouts = buildLayouts(topology, path)
  const asked: Extras = { ...options, ...(options.bucket !== undefined && { bucket: bucketUrl(options.bucket) }) }
  mkdirSync(path, { recursive: true, mode: 0o700 })
  if (asked.bucket?.startsWith('file:') && topology.hosts === undefined && topology.containers !== true)
    mkdirSync(fileURLToPath(asked.bucket), { recursive: true })
  if (topology.containers === true) chmodSync(path, 0o700)
  if (known !== null) checkCa(path, options)
  const ca = caIn(path)
  const [bootstrap, external] = [bootstrapServers(layouts), externalBootstrapServers(layouts)]
  const isRenewal = known?.administrator.name === admin && known.bootstrap === bootstrap && known.external === external
  const password = known?.administrator.name === admin ? known.administrator.password : newPassword()
  const administrator = { name: admin, password }
  const mode = topology.containers === true ? ALL : OWNER_ONLY
  // Write the key before the certificate, so that an interrupted run never leaves a certificate without its key.
  write(join(path, CA_KEY_FILE), ca.key)
  write(join(path, CA_FILE), ca.certificate)
  const forAdmin = clientProperties(bootstrap, ca.certificate, administrator)
  // Write the administrator's files before the node files. The administrator's files list all nodes, so if this run is
  // interrupted, the next run knows which node files are missing.
  const forExternal = clientProperties(external, ca.certificate, administrator)
  if (known === null && external !== '') write(join(path, EXTERNAL_ADMIN), forExternal)
  if (known === null) write(join(path, ADMIN), forAdmin)
  const notes = layouts.map((layout) => {
    const keys = ca.issue({ name: nodeName(layout.id), hosts: layout.hosts })
    const secured = nodeProperties({ layout, layouts, keys, ca: ca.certificate, administrator })
    const fresh = withSettings(secured, extraSettings({ ...known?.extras, ...asked }, layout))
    const added = extraSettings(asked, layout, readNode(path, layout))
    return writeNode(path, { name: nodeName(layout.id), keys, fresh, added, isRenewal, mode })
  })
  if (known !== null) notes.push(writeAdmin(join(path, ADMIN), forAdmin, isRenewal))
  if (external === '') rmSync(join(path, EXTERNAL_ADMIN), { force: true })
  else notes.push(writeAdmin(join(path, EXTERNAL_ADMIN), forExternal, isRenewal))
  print(nextSteps(dir, layouts, topology) + announceServices(path, layouts, topology))
  printError(notes.join(''))
}

/** Adds the registry URLs to the administrator's properties file, and returns the lines to print about the services. */
function announceServices(path: string, layouts: readonly NodeLayout[], { containers }: Topology): string {
  const urls = layouts.map((layout) => serviceUrls(readNode(path, layout), layout))
  const [registry, [console]] = [
    urls.flatMap((nodeUrls) => nodeUrls.registry).join(),
    urls.flatMap((nodeUrls) => nodeUrls.console),
  ]
  const file = join(path, ADMIN)
  // Skip this for containers, because their host names do not resolve on the host machine.
  if (registry !== '' && containers !== true && !readSettings(file)?.has('schema.registry.url'))
    write(file, withSettings(readText(file), { 'schema.registry.url': registry }))
  const line = (name: string, url = ''): string =>
    url === '' ? '' : `${name}${containers === true ? ', from other containers' : ''}: ${url}\n`
  return line('Schema registry', registry) + line('Console', console)
}

function readNode(path: string, { id }: NodeLayout): ReadonlyMap<string, string> | null {
  return readSettings(join(path, `${nodeName(id)}.properties`))
}

/** Rewrites the administrator's properties file, and returns any note for the user. */
function writeAdmin(file: string, fresh: string, isRenewal: boolean): string {
  const present = isRenewal && existsSync(file) ? readText(file) : null
  const next = present === null ? fresh : withCa(present, fresh)
  if (next !== present) write(file, next)
  return isRenewal && present === null
    ? `${basename(file)} was missing. It was recreated with the initial password, which may have been changed since.\n`
    : ''
}

interface NodeFile {
  readonly name: string
  readonly keys: KeyPair
  readonly fresh: string
  /** The settings that a certificate renewal adds to the existing file. */
  readonly added: Readonly<Record<string, string>>
  readonly isRenewal: boolean
  readonly mode: number
}

/** Writes a node's properties file, and returns any follow-up instructions for the operator. */
function writeNode(path: string, { name, keys, fresh, added, isRenewal, mode }: NodeFile): string {
  const file = `${name}.properties`
  const present = existsSync(join(path, file)) ? readText(join(path, file)) : null
  if (present === null || !isRenewal) {
    write(join(path, file), fresh, mode)
    if (present === null)
      return isRenewal
        ? `${file} was missing and was recreated with the initial settings. If the node's settings have changed, copy only ssl.keystore.key and ssl.keystore.certificate.chain to it.\n`
        : ''
    const kept = freeName(path, `${file}.old`)
    write(join(path, kept), present)
    return `Replaced ${file}, because the nodes or the administrator changed. The previous settings are in ${kept}: reapply your changes.\n`
  }
  const renewed = withNewCertificates(present, fresh)
  const next = withSettings(renewed ?? present, added)
  if (next !== present) write(join(path, file), next, mode)
  if (renewed !== null) return ''
  write(join(path, `${name}.pem`), keys.key + keys.certificate, mode)
  return `${file} has its key elsewhere${next === present ? ' and was not changed' : ''}. The new key and certificate are in ${name}.pem: put them there.\n`
}

/** Replaces the file atomically, so that it is never half written. */
function write(file: string, text: string, mode = OWNER_ONLY): void {
  const temporary = `${file}.tmp`
  writeFileSync(temporary, text, { mode })
  chmodSync(temporary, mode)
  renameSync(temporary, file)
}

/** Returns an unused file name, appending a number to `name` if necessary. */
function freeName(path: string, name: string): string {
  let free = name
  for (let number = 2; existsSync(join(path, free)); number++) free = `${name}.${number}`
  return free
}

/** Returns the topology of the existing setup, unless the options specify a new one. */
function resolveTopology({ bootstrap, external, containers }: ExistingSetup, options: Topology): Topology {
  if (options.hosts !== undefined) return { external }
  if (options.port !== undefined || options.containers !== undefined) return {}
  const addresses = bootstrap.split(',').map((address) => address.split(':'))
  if (containers) return { nodes: addresses.length, containers }
  const [[host, port] = []] = addresses
  if (host === '127.0.0.1') return { nodes: addresses.length, port: Number(port) }
  return options.nodes === undefined ? { hosts: addresses.map(([name]) => name).join(), external } : {}
}

function buildLayouts(
  { nodes = NODES, port, hosts, external = '', containers }: Topology,
  path: string,
): readonly NodeLayout[] {
  if (external !== '' && hosts === undefined)
    throw new UsageError('--external needs --hosts.', 'Name the hosts at which the nodes reach each other.')
  if (hosts !== undefined && containers === true)
    throw new UsageError('--hosts and --containers cannot be combined.', 'The containers have hosts of their own.')
  if (nodes < 1 || nodes > MAX_NODES)
    throw new UsageError(`--nodes: ${nodes} is not between 1 and ${MAX_NODES}`, 'Three nodes survive the loss of one.')
  if (containers === true) return containerLayouts(nodes)
  if (hosts === undefined) return localLayouts(nodes, path, port)
  const layouts = hostLayouts(splitList(hosts))
  return external === '' ? layouts : withExternal(layouts, splitList(external))
}

function splitList(text: string): string[] {
  return text.split(',').map((item) => item.trim())
}

/** Guards against replacing a cluster's CA by accident: running nodes and clients would reject its certificates. */
function checkCa(path: string, { newCa = false }: InitOptions): void {
  if (existsSync(join(path, CA_FILE))) {
    if (!newCa) return
    throw new UsageError(`--new-ca: ${path} still has a CA.`, `Move ${CA_FILE} and ${CA_KEY_FILE} out of it first.`)
  }
  if (!newCa)
    throw new MillraceError('CONFIG_INVALID', `${path} has the settings of a cluster, but not its CA.`, {
      fix: `Restore ${CA_FILE} and ${CA_KEY_FILE}. To replace the CA instead, add --new-ca.`,
    })
  const key = join(path, CA_KEY_FILE)
  if (existsSync(key)) renameSync(key, join(path, freeName(path, `${CA_KEY_FILE}.old`)))
  printError(
    `Warning: ${CA_FILE} is missing, so a new CA is generated. Add it to the truststore of every node and client before any node uses its new certificate.\n`,
  )
}

function caIn(path: string): CertificateAuthority {
  const [certificate, key] = [join(path, CA_FILE), join(path, CA_KEY_FILE)]
  if (!existsSync(certificate)) return createCa({ name: 'Millrace authority' })
  try {
    return loadCa({ certificate: pemText(readFileSync(certificate)), key: pemText(readFileSync(key)) })
  } catch (error) {
    throw new MillraceError('CONFIG_INVALID', `The CA in ${path} cannot be used: ${(error as Error).message}`, {
      fix: `Use another directory, or restore ${CA_KEY_FILE} to issue new certificates.`,
    })
  }
}

interface ExistingSetup {
  readonly administrator: Administrator
  /** The bootstrap addresses for clients. */
  readonly bootstrap: string
  /** The bootstrap addresses for clients in another network, or empty if there are none. */
  readonly external: string
  readonly containers: boolean
  readonly extras: Extras
}

/**
 * Reads the administrator and the nodes from a previously initialized directory, or returns null. The user may have
 * edited or removed files since.
 */
function readExistingSetup(path: string): ExistingSetup | null {
  if (!existsSync(path)) return null
  const admin = readSettings(join(path, ADMIN))
  const addresses = readBootstrap(admin)
  const external = readBootstrap(readSettings(join(path, EXTERNAL_ADMIN)))
  let jaas = admin?.get('sasl.jaas.config')
  let containers = false
  const extras: Extras = {}
  for (const name of readdirSync(path)) {
    const [, id] = /^node-(\d+)\.properties$/.exec(name) ?? []
    const node = id === undefined ? null : readSettings(join(path, name))
    if (node === null) continue
    const advertised = node.get('advertised.listeners') ?? ''
    addresses[Number(id) - 1] = addressForClients(advertised)
    const outside = advertised.split(',').find((listener) => listener.startsWith(`${EXTERNAL}://`))
    if (outside !== undefined) external[Number(id) - 1] = outside.slice(`${EXTERNAL}://`.length)
    containers ||= advertised.includes(`${HOST}://`)
    Object.assign(extras, readExtras(node))
    jaas ??= [...node].find(([key]) => key.endsWith('.sasl.jaas.config'))?.[1]
  }
  const administrator = administratorFrom(jaas)
  return administrator === null
    ? null
    : { administrator, bootstrap: addresses.join(), external: external.join(), containers, extras }
}

function readBootstrap(client: ReadonlyMap<string, string> | null): string[] {
  return (client?.get('bootstrap.servers') ?? '').split(',').filter((address) => address !== '')
}

function readSettings(file: string): ReadonlyMap<string, string> | null {
  if (!existsSync(file)) return null
  return new Map(parseProperties(readText(file)).map(({ key, value }) => [key, value]))
}

function administratorFrom(jaas = ''): Administrator | null {
  const module = parseJaas(jaas)
  if (typeof module === 'string') return null
  const [name, password] = [module.options.get('username') ?? '', module.options.get('password') ?? '']
  return name === '' || password === '' ? null : { name, password }
}

function addressForClients(advertised: string): string {
  const clients = advertised
    .split(',')
    .filter((listener) => ![PEERS, EXTERNAL].some((name) => listener.startsWith(`${name}://`)))
  return (clients.at(-1) ?? '').replace(/^.*:\/\//, '')
}

function newPassword(): string {
  return randomBytes(24).toString('base64url')
}

function nextSteps(
  dir: string,
  layouts: readonly NodeLayout[],
  { hosts, external = '', containers }: Topology,
): string {
  const start =
    containers === true
      ? ['docker compose -f deploy/compose.secure.yaml up -d --wait']
      : layouts.map(({ id }) => `millrace server --config ${commandText(`${dir}/${nodeName(id)}.properties`)}`)
  const topology = hosts === undefined ? '' : ', each on its machine'
  return [
    `${dir} has the settings of ${layouts.length} nodes and ${ADMIN} for the administrator. Keep it secret, especially ${CA_KEY_FILE}.`,
    '',
    `Start the nodes${containers === true ? '' : topology}:`,
    ...start.map((line) => `  ${line}`),
    'Use the cluster:',
    `  export MILLRACE_COMMAND_CONFIG=${dir}/${ADMIN}`,
    '  millrace topic create orders',
    ...(external === '' ? [] : [`From the other network, use ${dir}/${EXTERNAL_ADMIN}.`]),
    '',
  ].join('\n')
}

function readText(path: string): string {
  return readFile(path, 'Check that this user may read it.', (bytes) => propertiesText(path, bytes))
}
