import type { SourceRecord } from '@millrace/connect'
import { assert } from 'vitest'
import type { ChangeValue } from '../../cdc/test/records.ts'
import type { Draw } from '../../connect/test/draw.ts'

export type Row = Readonly<Record<string, unknown>>

const KINDS = ['plain', 'keyless', 'listed', 'child'] as const
const COLUMNS = 'id decimal(9, 2) NOT NULL, n decimal(9, 2) NOT NULL, part int NOT NULL, note varchar(9)'

const format = (row: Row): string => ['id', 'n', 'part'].map((column) => Number(row[column])).join('/')

/** A table name in `random-tables.test.ts`. It draws the statements for that name, and replays its topic. */
export class ModelTable {
  name: string
  readonly hasKey: boolean
  exists = false
  isExcluded = false
  /** Whether the table was excluded when the connector last caught up. */
  wasExcluded = false
  private readonly kind: (typeof KINDS)[number]
  /** The table that the foreign key of a child refers to. It is not captured. */
  private readonly parent: string
  private readonly draw: Draw
  /** The records of all topics, which the connector compares with its tables. */
  private readonly records: SourceRecord[]
  private readonly history: string[] = []
  private topic: Row[] = []
  private hasExisted = false
  /** Whether something has happened since the last comparison that justifies a repair. */
  private isHarmed = false
  private counter = 0

  constructor(number: number, draw: Draw, records: SourceRecord[]) {
    this.records = records
    this.kind = KINDS[number % KINDS.length] ?? 'plain'
    this.name = `${this.kind}${number}`
    this.parent = `parent_${number}`
    this.hasKey = this.kind !== 'keyless'
    this.draw = draw
  }

  setUp(): readonly string[] {
    if (this.draw(0, 3) === 0) this.toggle()
    const parent = [`CREATE TABLE ${this.parent} (id int PRIMARY KEY) SELECT 0 AS id UNION SELECT 1`]
    return [...(this.kind === 'child' ? parent : []), ...(this.draw(0, 2) > 0 ? this.create() : [])]
  }

  /** Returns random statements. */
  change(when?: 'while running'): readonly string[] {
    if (when !== undefined) this.history.push(`[${when}]`)
    // A snapshot may be running, which cannot read a rebuilt table as of its position.
    if (when !== undefined && !this.hasKey) this.isHarmed = true
    // Some applications create their tables at each start.
    const statements =
      this.exists && this.draw(0, 1) === 0 ? [`CREATE TABLE IF NOT EXISTS ${this.name} ${this.definition()}`] : []
    for (let left = this.draw(0, 3); left > 0; left--)
      statements.push(...(this.exists ? this.step() : this.draw(0, 2) === 0 ? this.create() : []))
    this.history.push(...statements)
    return statements
  }

  harm(event: string): void {
    this.history.push(`[${event}]`)
    this.isHarmed = true
  }

  toggle(): void {
    this.isExcluded = !this.isExcluded
    this.harm(this.isExcluded ? 'excluded' : 'included')
  }

  emptyTopic(): void {
    this.history.push('[topic emptied]')
    this.topic = []
    const isOwn = ({ topic }: SourceRecord): boolean => topic.endsWith(`.${this.name}`)
    this.records.push(...this.records.splice(0).filter((record) => !isOwn(record)))
  }

  /** Applies a change event as a consumer would. Without a key, it cannot tell that it already has a row. */
  apply({ op, before, after }: ChangeValue, key: Row | null): void {
    const old = key ?? before
    const at = this.topic.findIndex((row) => row['id'] === old?.['id'])
    if (op === 't') this.topic = []
    else if (at >= 0) this.topic.splice(at, 1)
    if (after !== null) this.topic.push(after)
    this.history.push(`  ${op} ${format(after ?? before ?? {})}`)
  }

  /** Checks the topic against the table's rows. */
  judge(rows: readonly Row[], wasRepaired: boolean): void {
    const fail = (fault: string, detail: string): never =>
      assert.fail(`${fault}: ${this.name}: ${detail}\n${this.history.slice(-60).join('\n')}`)
    const [found, wanted] = [this.topic, rows].map((all) => all.map(format).toSorted().join(' '))
    if (wasRepaired && !this.isHarmed) fail('needless repair', 'nothing harmful has happened')
    if (this.exists && found !== wanted) fail('difference', `the topic has [${found}], the table [${wanted}]`)
  }

  /** Called when the connector has caught up, and has repaired all included tables. */
  settle(): void {
    this.history.push('[caught up]')
    this.isHarmed = this.wasExcluded = this.isExcluded
  }

  private definition(): string {
    return {
      plain: `(${COLUMNS}, PRIMARY KEY (id))`,
      keyless: `(${COLUMNS})`,
      listed: `(${COLUMNS}, PRIMARY KEY (id, part)) PARTITION BY LIST (part) (PARTITION p VALUES IN (0, 1))`,
      child: `(${COLUMNS}, PRIMARY KEY (id), FOREIGN KEY (part) REFERENCES ${this.parent} (id) ON DELETE CASCADE)`,
    }[this.kind]
  }

  private create(): readonly string[] {
    if (!this.isExcluded && this.draw(0, 2) === 0) this.takeNewName()
    const [isConditional, isConverted, isFilled] = [0, 1, 2].map(() => this.draw(0, 1) === 0)
    // Only an unconditional statement proves that the table was still empty when it was converted.
    this.isHarmed ||= this.hasExisted || (isConditional === true && isConverted === true)
    this.exists = this.hasExisted = true
    return [
      `CREATE TABLE ${isConditional ? 'IF NOT EXISTS ' : ''}${this.name} ${this.definition()}`,
      ...(isConverted ? this.round('n') : []),
      ...(isFilled ? [this.insert()] : []),
    ]
  }

  private takeNewName(): void {
    this.name = this.name.replace(/(_\d+)?$/, `_${++this.counter}`)
    this.hasExisted = false
    this.emptyTopic()
  }

  private insert(): string {
    const rows = [0, 1].map((part) => `(${++this.counter}.25, ${this.counter}.25, ${part}, '')`)
    return `INSERT INTO ${this.name} VALUES ${rows.join(', ')}`
  }

  private round(column: string): readonly string[] {
    return [0, 2].map((scale) => `ALTER TABLE ${this.name} MODIFY ${column} decimal(9, ${scale}) NOT NULL`)
  }

  private step(): readonly string[] {
    const { name, draw } = this
    const harmless = [
      () => [this.insert()],
      () => [this.insert()],
      () => [this.insert()],
      () => [`UPDATE ${name} SET n = n + 1 WHERE part = ${draw(0, 1)}`],
      () => [`DELETE FROM ${name} WHERE part >= ${draw(0, 1)}`],
      () => [`ALTER TABLE ${name} MODIFY note varchar(${9 + ++this.counter})`],
      () => [`ALTER TABLE ${name} FORCE, ALGORITHM=COPY`],
    ]
    const harmful = [
      () => this.round(draw(0, 1) === 0 ? 'n' : 'id'),
      () => this.removeRows(),
      ...(this.kind === 'child' ? [() => this.inXa(this.removeRows())] : []),
      () => {
        this.exists = false
        return [`DROP TABLE ${name}`]
      },
    ]
    const at = draw(0, harmless.length + harmful.length - 1)
    this.isHarmed ||= at >= harmless.length
    return [...harmless, ...harmful][at]?.() ?? []
  }

  /** Returns statements that remove rows without row events. */
  private removeRows(): readonly string[] {
    const { name, kind } = this
    if (kind === 'listed')
      return ['0', '0, 1'].map(
        (parts) => `ALTER TABLE ${name} REORGANIZE PARTITION p INTO (PARTITION p VALUES IN (${parts}))`,
      )
    if (kind !== 'child') return [`TRUNCATE ${name}`]
    return [`DELETE FROM ${this.parent} WHERE id = 1`, `INSERT INTO ${this.parent} VALUES (1)`]
  }

  private inXa(statements: readonly string[]): readonly string[] {
    return ["XA START 'a'", ...statements, "XA END 'a'", "XA PREPARE 'a'", "XA COMMIT 'a'"]
  }
}
