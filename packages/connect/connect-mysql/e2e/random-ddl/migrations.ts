// Generates random migrations of the table `t`, in the styles that tools and people use. Some are valid only on one
// server, or only for some tables.
import type { Draw } from '../../../connect/test/draw.ts'

/** Types, and the defaults that go with them. Both lists are separated by `|`. */
const COLUMNS: readonly (readonly [types: string, defaults: string])[] = [
  ['tinyint(1)|BOOLEAN|bool|INT1', "b'0'|b'1'|false|TRUE|'1'|0|0x01|0b1"],
  ['int|INTEGER|int(11) SIGNED|bigint|MEDIUMINT|smallint', "'0.00'|0.0|-1.5|+7|'007'|' 5'|1e2|1E+2|.6|5.|(1 + 1)"],
  ['int UNSIGNED|integer(10) ZEROFILL|BIGINT UNSIGNED', "4294967295|'3000000000'|0xFFFFFFFF"],
  ['bigint|decimal(30)', "9223372036854775807|'-9007199254740993.4'"],
  ['decimal(5,2)|DECIMAL(65, 30)|numeric(10, 2)|DEC|FIXED(6,1)', ".00|0.125|-.5|'1'|-0.001|1e-1|'+9.999'|b'11'|TRUE"],
  ['float|float(24)|float(53)|double precision|REAL|double(8,2)', "0|'1.5'|-.25|1e3|25e-2|1.126"],
  ['bit|BIT(1)', "0|1|b'1'|TRUE|0x01|false"],
  ['bit(10)|bit(64)', "5|b'101'|0b11|x'0102'|0|'a'"],
  [
    'VARCHAR(191)|char(36)|NVARCHAR(40)|varchar(40) CHARACTER SET latin1|varchar(40) COLLATE `utf8mb4_bin`|varchar(40) CHARACTER SET "utf8" COLLATE "utf8_bin"|char(30) ASCII|char(30) UNICODE|varchar(30) BINARY',
    String.raw`''|'é'|'ü '|'it''s'|"a''b"|'{"a":""}'|'a\\b\_'|'a' 'b'|N'x'|_utf8mb4'ö'|'NULL'|'current_timestamp'|007|.50|TRUE|(uuid())`,
  ],
  ['text|longtext|TINYTEXT|text(100)|TEXT(70000)|LONG VARCHAR', "'é'|(concat('é', 'x'))|NULL"],
  ['blob|longblob|BLOB(100)|blob(70000)|text CHARACTER SET binary', "(concat('a', 'b'))|NULL"],
  ['binary(4)|varbinary(16)|varchar(8) CHARACTER SET binary|char(4) BYTE', "'ab'|0x6162|X'61'|12|_binary 0x61"],
  ['json', '(json_object())|NULL'],
  [`ENUM('a', 'B', 'é')|enum ('b ','a','é','x""y')|enum("a","b","é","it's")`, "'a'|'b'|'A '|'é'"],
  ["set('a','b','c')", "''|'c,a'|'B,b'"],
  ['date', "'2020-01-02'|'2020-1-2'|20200102|'99/01/02'|DATE '2020-01-02'|'2020-01-02 00:00:00'|0"],
  [
    'datetime|DATETIME(3)|datetime(6)|timestamp|timestamp(6)',
    "CURRENT_TIMESTAMP|CURRENT_TIMESTAMP(3)|CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6)|now()|'2020-01-02'|'2020-1-2 3:4'|'2020-01-02T03:04:05.1234'|20200102030405|0|'0000-00-00 00:00:00'",
  ],
  ['time|time(3)', "'1:2'|10203|'-12:00:00.25'|'1 02:00:00'|0|'45'"],
  ['year', "2020|'99'|5|0|'0'"],
]

const NAMES = ['a', 'b', 'createdAt', 'user_id', 'period', 'comment', 'first', 'charset', 'vector', 'größe', '2fa']
const OPTIONS = [
  'DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci',
  'ENGINE=InnoDB DEFAULT CHARSET=latin1',
  "COMMENT='a, b' /*!40101 COLLATE=utf8_general_ci */",
]

export class Migrations {
  private readonly draw: Draw
  /**
   * Whether the migrations may use `CONVERT TO CHARACTER SET`. If so, they avoid non-ASCII ENUM and SET labels, which
   * the conversion would garble.
   */
  private readonly converts: boolean
  private columns: readonly string[] = []

  constructor(draw: Draw) {
    this.draw = draw
    this.converts = draw(0, 2) === 0
  }

  createTable(): string {
    const key = this.pick([
      '`id` INTEGER NOT NULL AUTO_INCREMENT, PRIMARY KEY (`id`)',
      '`id` bigint AUTO_INCREMENT NOT NULL PRIMARY KEY',
      'id int, CONSTRAINT `t_pk` PRIMARY KEY USING BTREE (ID)',
      'id int KEY',
      'id SERIAL PRIMARY KEY',
    ])
    return `CREATE TABLE t (\n${key},\n${this.newName()} ${this.definition()}\n) ${this.pick(OPTIONS)}`
  }

  /** Returns the statements of the next migration. `columns` lists the table's current columns other than `id`. */
  next(columns: readonly string[]): readonly string[] {
    this.columns = columns
    const clauses = Array.from({ length: this.pick([1, 1, 2, 3]) }, () => this.clause()).join(',\n    ')
    if (this.draw(0, 14) === 0)
      return [
        'drop /* gh-ost */ table if exists `_t_gho`, `_t_del`',
        'create /* gh-ost */ table `_t_gho` like `t`',
        `alter /* gh-ost */ table \`_t_gho\` ${clauses}`,
        'rename /* gh-ost */ table `t` to `_t_del`, `_t_gho` to `t`',
      ]
    const comment = this.pick(['', '-- AlterTable\n', "/*application='Shop'*/ ", '# V2__change.sql\n'])
    return [`${comment}ALTER TABLE ${this.quote('t')} ${clauses}${this.pick(['', '', ', ALGORITHM=COPY'])}`]
  }

  private clause(): string {
    const [old, added, column] = [this.oldName(), this.newName(), this.definition()]
    const position = this.pick(['', '', ' FIRST', ` AFTER ${this.oldName()}`])
    const constraint = `\`c${this.draw(0, 1e6)}\``
    return this.pick([
      `ADD COLUMN ${added} ${column}${position}`,
      `ADD ${added} ${column}`,
      `ADD (${added} ${column}, INDEX (id))`,
      `ADD COLUMN IF NOT EXISTS ${this.pick([old, added])} ${column}`,
      `MODIFY ${this.pick(['', 'COLUMN ', 'IF EXISTS '])}${old} ${column}${position}`,
      `CHANGE ${old} ${this.pick([old, added])} ${column}${position}`,
      `RENAME COLUMN ${this.pick(['', 'IF EXISTS '])}${old} TO ${added}`,
      `DROP ${this.pick(['', 'COLUMN ', 'COLUMN IF EXISTS '])}${old}`,
      `ALTER COLUMN ${old} ${this.pick(['DROP DEFAULT', 'SET DEFAULT NULL', "SET DEFAULT 'a'", "SET DEFAULT '0'"])}`,
      ...(this.converts ? [`CONVERT TO CHARACTER SET ${this.pick(['utf8mb4', 'latin1'])}`] : []),
      this.pick([
        `ADD CONSTRAINT ${this.pick(['', constraint])} CHECK (1 < 2)`,
        `ADD CONSTRAINT ${constraint} UNIQUE (id)`,
        `ADD INDEX ${constraint} (id)`,
        `DROP PRIMARY KEY, ADD PRIMARY KEY (id, ${old})`,
        `ADD ${added} int GENERATED ALWAYS AS (1 + 2) STORED`,
        this.pick(OPTIONS),
      ]),
    ])
  }

  private definition(): string {
    const [types, defaults] = this.pick(COLUMNS.filter(([type]) => !this.converts || !type.includes('é')))
    const value = this.draw(0, 5) === 0 ? '' : ` DEFAULT ${this.pick(defaults.split('|'))}`
    const nullability = this.pick(['', ' NULL', ' NOT NULL'])
    // Rails and Django write the default first, Prisma and TypeORM last.
    const attributes = this.pick([value + nullability, nullability + value])
    return this.pick(types.split('|')) + attributes + this.pick(['', '', " COMMENT 'NOT NULL, DEFAULT (1'"])
  }

  private oldName(): string {
    return this.quote(this.pick(this.columns.length > 0 ? this.columns : NAMES))
  }

  private newName(): string {
    return this.quote(this.pick([...NAMES.filter((name) => !this.columns.includes(name)), `n${this.draw(0, 99)}`]))
  }

  private quote(name: string): string {
    return this.pick([name, `\`${name}\``])
  }

  private pick<T>(choices: readonly T[]): T {
    return choices[this.draw(0, choices.length - 1)] as T
  }
}
