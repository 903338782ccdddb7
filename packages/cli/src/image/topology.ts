import { type Address, formatAddress, isLoopback, parseAddress } from '@millrace/base'
import { isAllInterfaces, type ParsedListener, parseVoters } from '@millrace/server'
import type { Draft } from './draft.ts'

const VOTERS = 'controller.quorum.voters'
const ADVERTISED = 'advertised.listeners'
const LOOPBACK = '127.0.0.1'

/** Supplies the roles, ID, listeners and quorum that a service leaves to its image, or to ZooKeeper. */
export function completeTopology(draft: Draft): void {
  completeIdentity(draft)
  const peer = (draft.get('peer.listener.name') ?? draft.list('controller.listener.names')[0] ?? '').toUpperCase()
  if (draft.list('process.roles').includes('broker')) completeClientListeners(draft, peer)
  if (draft.protocol(peer) === peer && !/^(SASL_)?(PLAINTEXT|SSL)$/.test(peer))
    draft.append('listener.security.protocol.map', `${peer}:PLAINTEXT`)
  if (draft.list('process.roles').includes('controller')) completeController(draft, peer)
  else completeBroker(draft, peer)
}

function completeIdentity(draft: Draft): void {
  // Bitnami lists the first voters of a dynamic quorum as id@host:port:directory.
  const initial = draft.take('KAFKA_INITIAL_CONTROLLERS')?.replaceAll(/(:\d+):[\w-]+/g, '$1')
  if (initial !== undefined) draft.setDefault(VOTERS, initial, 'KAFKA_INITIAL_CONTROLLERS')
  if (draft.has(VOTERS))
    draft.set(VOTERS, (draft.get(VOTERS) as string).replaceAll(/@(0\.0\.0\.0)?:/g, `@${LOOPBACK}:`))
  draft.setDefault('process.roles', 'broker,controller')
  draft.setDefault('controller.listener.names', 'CONTROLLER')
  const { voters } = parseVoters(draft.get(VOTERS) ?? '')
  const isAlone = draft.list('process.roles').includes('controller') && voters.length <= 1
  if (draft.nodeId === undefined && isAlone) draft.set('node.id', String(voters[0]?.id ?? 1))
}

function completeClientListeners(draft: Draft, peer: string): void {
  const isBitnami = Object.keys(draft.container.variables).some((name) => /^(KAFKA_CFG|ALLOW_PLAINTEXT)_/.test(name))
  const advertised = draft.listeners(ADVERTISED)
  if (!draft.has(ADVERTISED) && !draft.has('listeners')) {
    const host = draft.take('KAFKA_ADVERTISED_HOST_NAME') ?? (isBitnami || draft.hasQuorum ? '' : 'localhost')
    draft.set(ADVERTISED, `PLAINTEXT://${host}:${draft.take('KAFKA_ADVERTISED_PORT') ?? 9092}`)
  }
  // The images of Apache and Confluent listen on the advertised ports. Bitnami's keeps its default listener.
  const derived = isBitnami && advertised.every(({ name }) => name === 'PLAINTEXT') ? [] : advertised
  draft.setDefault('listeners', derived.map(({ name, port }) => `${name}://:${port}`).join() || 'PLAINTEXT://:9092')
  // Kafka accepts a listener on 0.0.0.0 that is not advertised. An empty host stands for the container's host name.
  for (const { name, host, port } of draft.listeners('listeners'))
    if (name !== peer && isAllInterfaces(host)) addListener(draft, ADVERTISED, { name, host: '', port })
}

function completeController(draft: Draft, name: string): void {
  const own = findOwnAddress(draft)
  const port = own?.port ?? freePort(draft, 9093)
  const bind = addListener(draft, 'listeners', { name, host: draft.hasQuorum ? '' : LOOPBACK, port })
  const isSoleVoter = !draft.hasQuorum || (own !== undefined && draft.list(VOTERS).length === 1)
  const protocol = draft.protocol(interBrokerListener(draft, name)?.name ?? 'PLAINTEXT')
  if (isSoleVoter && /^(SASL_|SSL$)/.test(protocol) && draft.protocol(name) === 'PLAINTEXT') {
    // Millrace replicates over the controller listener, which must not be open if brokers have to authenticate.
    for (const key of ['listeners', ADVERTISED] as const) {
      const others = draft.list(key).filter((item) => !item.toUpperCase().startsWith(`${name}://`))
      draft.set(key, [...others, `${name}://${LOOPBACK}:${bind.port}`].join())
    }
    draft.set(VOTERS, `${draft.nodeId}@${LOOPBACK}:${bind.port}`)
  } else if (!draft.hasQuorum) {
    const host = isAllInterfaces(bind.host) ? LOOPBACK : bind.host
    draft.set(VOTERS, `${draft.nodeId}@${formatAddress({ host, port: bind.port })}`)
  } else if (own !== undefined && !isLoopback(own.host)) addListener(draft, ADVERTISED, { name, ...own })
}

/** Returns the address under which the quorum settings list this controller. */
function findOwnAddress(draft: Draft): Address | undefined {
  const voter = parseVoters(draft.get(VOTERS) ?? '').voters.find(({ id }) => id === Number(draft.nodeId))
  const hosts = draft.listeners(ADVERTISED).map(({ host }) => host)
  const servers = draft.list('controller.quorum.bootstrap.servers').flatMap((server) => parseAddress(server) ?? [])
  // A container does not know the name of its service. For a first combined node, a name without a number is its own.
  const isFirst = Number(draft.nodeId) <= 1 && servers.length === 1 && draft.list('process.roles').includes('broker')
  const [server, ...ambiguous] = servers.filter(({ host }) => hosts.includes(host) || (isFirst && !/[\d.]/.test(host)))
  return voter?.address ?? (ambiguous.length === 0 ? server : undefined)
}

/** Adds the listener for replication, at the host where Kafka's brokers would reach this one. */
function completeBroker(draft: Draft, name: string): void {
  const listeners = draft.listeners('listeners')
  const [first] = listeners
  const bound = interBrokerListener(draft, name)
  if (first === undefined || bound === undefined || listeners.some((listener) => listener.name === name)) return
  const { host } = draft.listeners(ADVERTISED).find((listener) => listener.name === bound.name) ?? bound
  const port = freePort(draft, (first.port + 10_000) % 65_536)
  addListener(draft, 'listeners', { name, host: bound.host, port })
  addListener(draft, ADVERTISED, { name, host, port })
}

function interBrokerListener(draft: Draft, peer: string): ParsedListener | undefined {
  const wanted = draft.get('inter.broker.listener.name') ?? draft.get('security.inter.broker.protocol') ?? 'PLAINTEXT'
  const clients = draft.listeners('listeners').filter(({ name }) => name !== peer)
  return clients.find(({ name }) => name === wanted.toUpperCase()) ?? clients[0]
}

/** Adds a listener unless there is one with its name, and returns the one in effect. */
function addListener(draft: Draft, key: 'listeners' | typeof ADVERTISED, listener: ParsedListener): ParsedListener {
  const existing = draft.listeners(key).find(({ name }) => name === listener.name)
  if (existing === undefined) draft.append(key, `${listener.name}://${formatAddress(listener)}`)
  return existing ?? listener
}

/** Skips advertised ports too, because a tool inside the container would connect to them. */
function freePort(draft: Draft, port: number): number {
  const used = [...draft.listeners('listeners'), ...draft.listeners(ADVERTISED)]
  return used.some((listener) => listener.port === port) ? freePort(draft, port + 1) : port
}
