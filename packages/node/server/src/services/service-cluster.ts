import { formatAddress } from '@millrace/base'
import type { NodeConnector } from '@millrace/broker'
import type { Client, ClientOptions } from '@millrace/client'
import { type Acls, AclTable, ANONYMOUS, type Caller } from '@millrace/security'
import { NodeClientWorld } from '../cluster/node-client.ts'
import { readFromNode } from '../cluster/node-request.ts'
import type { AuthenticationProblem, HttpCaller, HttpUser } from '../http/access.ts'
import type { NodeSettings, Purpose } from './protocol.ts'
import type { ServiceContext } from './service.ts'

/** The counterpart of `NodeCluster` in the service process. The caller must close each client. */
export class ServiceCluster {
  readonly settings: NodeSettings
  readonly clock: NodeClientWorld
  private readonly context: ServiceContext
  private readonly table = new AclTable()
  private aclVersion = -1
  private loadingAcls: Promise<void> | null = null

  constructor(context: ServiceContext, settings: NodeSettings) {
    this.context = context
    this.settings = settings
    this.clock = new NodeClientWorld(context.world, this.connector('kafka'))
  }

  /** A copy of the node's topic and cluster ACLs. Call `refreshAcls` before authorizing a request. */
  get acls(): Acls {
    return this.table
  }

  /** Resolves once the local copy of the ACLs includes every change that the node knew of when this was called. */
  async refreshAcls(): Promise<void> {
    const version = await this.context.node.call('aclVersion')
    while (this.aclVersion < version)
      await (this.loadingAcls ??= this.loadAcls(version).finally(() => (this.loadingAcls = null)))
  }

  /** Asks the node to authenticate a request, and refreshes the local copy of the ACLs. */
  async authenticate({
    host,
    certificateSubject,
    headers: { authorization },
    credentials,
  }: HttpCaller): Promise<HttpUser | AuthenticationProblem> {
    const request = { host, certificateSubject, headers: { authorization }, credentials }
    const [user] = await Promise.all([this.context.node.call('authenticate', request), this.refreshAcls()])
    if (typeof user === 'string') return user
    const { name, login } = user
    return { principal: name === null ? ANONYMOUS : { type: 'User', name }, host: user.host, login }
  }

  /** Whether the password with which a user has logged in has since been changed or removed. */
  async isRevoked({ login }: HttpUser): Promise<boolean> {
    return login !== null && this.context.node.call('isRevoked', login)
  }

  /** A client with the privileges of a node. */
  client(options: Partial<ClientOptions>): Client {
    return this.clock.client({ bootstrap: [formatAddress(this.settings.peerAddress)], ...options })
  }

  /**
   * Returns a client that acts with a user's permissions and quotas. The audit log attributes the client's changes to
   * that user.
   */
  clientAs({ principal, host }: Caller, options: Partial<ClientOptions>): Client {
    const streams = this.connector({ name: principal === ANONYMOUS ? null : principal.name, host })
    const world = new NodeClientWorld(this.context.world, streams, `${principal.type}:${principal.name}`)
    return world.client({ bootstrap: [formatAddress(this.settings.peerAddress)], ...options })
  }

  /** Reads a path of a node's HTTP endpoint. */
  async get(node: number, path: string): Promise<string> {
    return readFromNode(
      this.connector('http'),
      { node, address: await this.context.node.call('addressOf', node) },
      path,
    )
  }

  connector(purpose: Purpose): NodeConnector {
    return { connect: (to, handler) => this.context.connect(to, purpose, handler) }
  }

  private async loadAcls(version: number): Promise<void> {
    const loaded = new AclTable()
    for (;;) {
      const page = await this.context.node.call('aclPage', this.context.name, loaded.size)
      if (page.length === 0) break
      for (const acl of page) loaded.add(acl)
    }
    this.table.copyFrom(loaded)
    this.aclVersion = version
  }
}
