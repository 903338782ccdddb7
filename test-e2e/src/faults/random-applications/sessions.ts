import type { Sql } from '../../harness/databases/connection.ts'
import type { Draw, Migration, Table, World } from './dialect.ts'
import type { Journal } from './journal.ts'
import { persist } from './retry.ts'

/** A database session and the state of its open transaction. */
export interface Actor {
  readonly name: string
  sql: Sql | null
  isOpen: boolean
  /**
   * The table definitions to restore on a rollback: one set for the start of the transaction, and one per savepoint.
   */
  readonly saved: Map<string, Table>[]
  /** The tables that the transaction has written, which other sessions avoid. */
  readonly held: Set<string>
}

const actorNamed = (name: string): Actor => ({ name, sql: null, isOpen: false, saved: [], held: new Set() })
const isAboutLocks = ({ message }: Error): boolean => /lock timeout|lock wait timeout|deadlock/i.test(message)

/** The sessions of an application, their transactions, and what the tables look like after commits and rollbacks. */
export class Sessions {
  readonly tables = new Map<string, Table>()
  readonly actors: readonly [Actor, Actor] = [actorNamed('a'), actorNamed('b')]
  /** Statements that the database has rejected because of the connector. */
  readonly refused: string[] = []
  /** The session that alters the target database's tables. */
  private readonly operator = actorNamed('target')
  private readonly world: World
  private readonly journal: Journal

  constructor(world: World, journal: Journal) {
    this.world = world
    this.journal = journal
  }

  isHeldByOther(actor: Actor, name: string): boolean {
    return this.actors.some((other) => other !== actor && other.held.has(name))
  }

  hold(actor: Actor, table: Table): void {
    if (!actor.isOpen || actor.held.has(table.name)) return
    // This is the transaction's first write to the table. Refresh the definitions saved for rollback, because another
    // session may have altered the table, and a rollback does not undo that.
    for (const saved of actor.saved) saved.set(table.name, table)
    actor.held.add(table.name)
  }

  /** Runs a statement, and returns whether it succeeded. */
  async run(actor: Actor, sql: string): Promise<boolean> {
    try {
      await this.execute(actor, sql)
      return true
    } catch (error) {
      const { message } = error as Error
      if (/replica identity/.test(message)) this.refused.push(`refused: ${sql.slice(0, 200)}: ${message}`)
      // After an error, PostgreSQL rejects further statements until the transaction is rolled back.
      if (actor.isOpen && this.world.dialect.hasTransactionalDdl) await this.close(actor, 'ROLLBACK')
      return false
    }
  }

  async begin(actor: Actor): Promise<void> {
    if (actor.isOpen) return
    actor.isOpen = await this.run(actor, 'BEGIN')
    actor.saved.push(new Map(this.tables))
  }

  async close(actor: Actor, how: 'COMMIT' | 'ROLLBACK'): Promise<void> {
    if (!actor.isOpen) return
    this.forget(actor, how)
    await this.run(actor, how)
  }

  async commitAll(): Promise<void> {
    for (const actor of this.actors) await this.close(actor, 'COMMIT')
  }

  /** Sets a savepoint, or goes back to one. */
  async useSavepoint(actor: Actor, draw: Draw): Promise<void> {
    const depth = actor.saved.length
    if (depth === 1 || draw(2) === 0) {
      if (await this.run(actor, `SAVEPOINT s${depth}`)) actor.saved.push(new Map(this.tables))
      return
    }
    const to = 1 + draw(depth - 1)
    if (!(await this.run(actor, `ROLLBACK TO SAVEPOINT s${to}`))) return
    this.restore(actor, actor.saved[to])
    actor.saved.length = to + 1
  }

  /** Runs a migration, and returns whether it succeeded. */
  async migrate(actor: Actor, { target, statements, next }: Migration): Promise<boolean> {
    if (target !== undefined) await this.deploy(actor, target, statements)
    else if (!(await this.attempt(actor, statements))) return false
    this.tables.set(next.name, next)
    return true
  }

  /** Runs the target's statements and then the source's, outside a transaction, waiting as long as necessary. */
  async deploy(actor: Actor, target: readonly string[], statements: readonly string[]): Promise<void> {
    await this.close(actor, 'COMMIT')
    for (const sql of target) await this.insist(this.operator, sql)
    for (const sql of statements) await this.insist(actor, sql)
  }

  /** Closes all sessions, losing their open transactions. The next statement reconnects. */
  async disconnect(): Promise<void> {
    for (const actor of [...this.actors, this.operator]) {
      this.forget(actor, 'ROLLBACK')
      await actor.sql?.close()
      actor.sql = null
    }
  }

  private async attempt(actor: Actor, statements: readonly string[]): Promise<boolean> {
    // PostgreSQL runs a multi-statement query atomically.
    if (this.world.dialect.hasTransactionalDdl) return this.run(actor, statements.join('; '))
    const [first = '', ...others] = statements
    await this.close(actor, 'COMMIT')
    if (!(await this.run(actor, first))) return false
    await this.deploy(actor, [], others)
    return true
  }

  private insist(actor: Actor, sql: string): Promise<void> {
    const attempt = (): Promise<void> =>
      this.execute(actor, sql).catch(async (error: unknown) => {
        // Commit all open transactions before retrying. The statement may be blocked by a connector that is itself
        // waiting for one of those transactions.
        await this.commitAll()
        throw error
      })
    return persist(attempt, isAboutLocks)
  }

  private async execute(actor: Actor, sql: string): Promise<void> {
    const { journal } = this
    actor.sql ??= await this.world.connect(actor === this.operator ? 'target' : 'source')
    journal.counts.add('statements')
    journal.write(`${actor.name}: ${sql}`)
    await actor.sql.query(sql).catch((error: unknown) => {
      journal.counts.add('statements that the database refused')
      journal.write(`-- refused: ${(error as Error).message}`)
      throw error
    })
  }

  private forget(actor: Actor, how: 'COMMIT' | 'ROLLBACK'): void {
    if (how === 'ROLLBACK') this.restore(actor, actor.saved[0])
    actor.isOpen = false
    actor.saved.length = 0
    actor.held.clear()
  }

  private restore(actor: Actor, saved: ReadonlyMap<string, Table> | undefined): void {
    if (!this.world.dialect.hasTransactionalDdl) return
    for (const name of actor.held) {
      const table = saved?.get(name)
      if (table !== undefined) this.tables.set(name, table)
    }
  }
}
