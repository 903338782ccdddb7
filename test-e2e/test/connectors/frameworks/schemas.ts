// The same small blog as each framework's migrations create it, with the changes that its application makes.

/** The statements of one database. Names are in double quotes, which become backticks for MySQL. */
export interface Application {
  readonly creation: string
  /** Run one after the other, while the connectors run. */
  readonly changes: readonly string[]
}

/** Returns the first text for PostgreSQL, and the second for MySQL and MariaDB. */
export type Either = (postgres: string, mysql: string) => string

function prisma(either: Either): Application {
  const serial = either('SERIAL NOT NULL', 'INTEGER NOT NULL AUTO_INCREMENT')
  const [text, time] = [either('TEXT', 'VARCHAR(191)'), either('TIMESTAMP(3)', 'DATETIME(3)')]
  const [instant, now] = [either('TIMESTAMPTZ', 'DATETIME(3)'), either('CURRENT_TIMESTAMP', 'CURRENT_TIMESTAMP(3)')]
  const end = either('', ' DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci')
  const references = (table: string, column: string, parent: string, onDelete: string): string =>
    `ALTER TABLE "${table}" ADD CONSTRAINT "${table}_${column}_fkey" FOREIGN KEY ("${column}")
      REFERENCES "${parent}"("id") ON DELETE ${onDelete} ON UPDATE CASCADE`
  return {
    creation: `
      CREATE TABLE "_prisma_migrations" ("id" VARCHAR(36) PRIMARY KEY NOT NULL, "checksum" VARCHAR(64) NOT NULL,
        "finished_at" ${instant}, "migration_name" VARCHAR(255) NOT NULL, "logs" TEXT, "rolled_back_at" ${instant},
        "started_at" ${instant} NOT NULL DEFAULT ${now},
        "applied_steps_count" INTEGER ${either('', 'UNSIGNED')} NOT NULL DEFAULT 0)${end};
      ${either(`CREATE TYPE "Role" AS ENUM ('USER', 'ADMIN');`, '')}
      CREATE TABLE "User" ("id" ${serial}, "email" ${text} NOT NULL, "createdAt" ${time} NOT NULL DEFAULT ${now},
        "role" ${either('"Role"', "ENUM('USER', 'ADMIN')")} NOT NULL DEFAULT 'USER', "credit" DECIMAL(65,30),
        "profile" ${either('JSONB', 'JSON')}, "avatar" ${either('BYTEA', 'LONGBLOB')}, PRIMARY KEY ("id"))${end};
      CREATE TABLE "Post" ("id" ${serial}, "title" ${text} NOT NULL, "published" BOOLEAN NOT NULL DEFAULT false,
        "views" BIGINT, "rating" DOUBLE PRECISION, ${either('"labels" TEXT[],', '')}
        "authorId" INTEGER NOT NULL, "editorId" INTEGER, PRIMARY KEY ("id"))${end};
      CREATE TABLE "Tag" ("id" ${text} NOT NULL, PRIMARY KEY ("id"))${end};
      CREATE TABLE "_PostToTag" ("A" INTEGER NOT NULL, "B" ${text} NOT NULL)${end};
      CREATE UNIQUE INDEX "User_email_key" ON "User"("email");
      CREATE UNIQUE INDEX "_PostToTag_AB_unique" ON "_PostToTag"("A", "B");
      CREATE INDEX "_PostToTag_B_index" ON "_PostToTag"("B");
      ${references('Post', 'authorId', 'User', 'RESTRICT')}; ${references('Post', 'editorId', 'User', 'SET NULL')};
      ${references('_PostToTag', 'A', 'Post', 'CASCADE')}; ${references('_PostToTag', 'B', 'Tag', 'CASCADE')};
      INSERT INTO "_prisma_migrations" ("id", "checksum", "migration_name") VALUES ('1', 'c1', 'init');
      INSERT INTO "User" ("email", "credit", "profile", "avatar") VALUES ('a@x', 1.5, '{"a": 1}', 'png'), ('b@x', NULL, NULL, NULL);
      INSERT INTO "Post" ("title", "views", "rating", "authorId", "editorId") VALUES ('One', 7, 0.1, 1, 2), ('Two', 0, 1, 1, 2), ('Three', 0, 1, 1, 1);
      INSERT INTO "Tag" VALUES ('x'), ('y');
      INSERT INTO "_PostToTag" VALUES (1, 'x'), (1, 'y'), (2, 'x'), (3, 'y')`,
    changes: [
      `DELETE FROM "_PostToTag" WHERE "A" = 1 AND "B" = 'y'; DELETE FROM "Post" WHERE "id" = 2;
       DELETE FROM "User" WHERE "id" = 2; UPDATE "Tag" SET "id" = 'z' WHERE "id" = 'y'`,
      `INSERT INTO "_prisma_migrations" ("id", "checksum", "migration_name") VALUES ('2', 'c2', 'summary');
       ALTER TABLE "Post" DROP COLUMN "title", ADD COLUMN "summary" ${text} NOT NULL DEFAULT 'none';
       UPDATE "_prisma_migrations" SET "finished_at" = ${now}, "applied_steps_count" = 1;
       INSERT INTO "Post" ("published", "authorId") VALUES (true, 1)`,
    ],
  }
}

function rails(either: Either): Application {
  const id = `"id" ${either('bigserial NOT NULL', 'bigint NOT NULL AUTO_INCREMENT')} PRIMARY KEY`
  const [text, time] = [either('character varying', 'varchar(255)'), either('timestamp(6)', 'datetime(6)')]
  const stamps = `"created_at" ${time} NOT NULL, "updated_at" ${time} NOT NULL`
  const now = "'2025-03-04 05:06:07.123456', '2025-03-04 05:06:07.123456'"
  return {
    creation: `
      CREATE TABLE "schema_migrations" ("version" ${text} NOT NULL PRIMARY KEY);
      CREATE TABLE "ar_internal_metadata" ("key" ${text} NOT NULL PRIMARY KEY, "value" ${text}, ${stamps});
      CREATE TABLE "users" (${id}, "name" ${text} NOT NULL, "admin" ${either('boolean', 'tinyint(1)')} DEFAULT FALSE,
        "born_on" date, "wakes_at" time, "credit" decimal, "settings" json, ${stamps});
      CREATE TABLE "posts" (${id}, "body" text, "score" float, "user_id" bigint NOT NULL, ${stamps},
        CONSTRAINT "fk_rails_5b5ddfd518" FOREIGN KEY ("user_id") REFERENCES "users" ("id"));
      CREATE INDEX "index_posts_on_user_id" ON "posts" ("user_id");
      CREATE TABLE "posts_tags" ("post_id" bigint NOT NULL, "tag_id" bigint NOT NULL);
      INSERT INTO "schema_migrations" VALUES ('20250304050607');
      INSERT INTO "ar_internal_metadata" VALUES ('environment', 'production', ${now});
      INSERT INTO "users" VALUES (1, 'Ann', TRUE, '1990-01-02', '06:30:00', 12, '{"a": 1}', ${now}),
        (2, 'Bob', NULL, NULL, NULL, NULL, NULL, ${now});
      INSERT INTO "posts" VALUES (1, 'One', 0.5, 1, ${now}), (2, 'Two', NULL, 1, ${now});
      INSERT INTO "posts_tags" VALUES (1, 1), (1, 2), (1, 2), (2, 1)`,
    changes: [
      `DELETE FROM "posts_tags" WHERE "post_id" = 2; DELETE FROM "posts" WHERE "id" = 2`,
      `UPDATE "posts_tags" SET "tag_id" = 3 WHERE "tag_id" = 2; INSERT INTO "posts_tags" VALUES (1, 1)`,
      `ALTER TABLE "users" RENAME COLUMN "name" TO "full_name"; INSERT INTO "schema_migrations" VALUES ('20250405060708');
       UPDATE "users" SET "admin" = TRUE WHERE "id" = 2; DELETE FROM "posts_tags" WHERE "tag_id" = 1`,
    ],
  }
}

function django(either: Either): Application {
  const id = `"id" bigint ${either('NOT NULL PRIMARY KEY GENERATED BY DEFAULT AS IDENTITY', 'AUTO_INCREMENT NOT NULL PRIMARY KEY')}`
  const [text, time] = [either('text', 'longtext'), either('timestamp with time zone', 'datetime(6)')]
  const now = `'2025-03-04 05:06:07.123456${either('+00', '')}'`
  const references = (table: string, column: string, parent: string): string =>
    `ALTER TABLE "${table}" ADD CONSTRAINT "${table}_${column}_fk" FOREIGN KEY ("${column}")
      REFERENCES "${parent}" ("id")${either(' DEFERRABLE INITIALLY DEFERRED', '')}`
  return {
    creation: `
      CREATE TABLE "django_migrations" (${id}, "app" varchar(255) NOT NULL, "name" varchar(255) NOT NULL, "applied" ${time} NOT NULL);
      CREATE TABLE "django_session" ("session_key" varchar(40) NOT NULL PRIMARY KEY, "session_data" ${text} NOT NULL, "expire_date" ${time} NOT NULL);
      CREATE TABLE "blog_tag" (${id}, "slug" varchar(50) NOT NULL UNIQUE);
      CREATE TABLE "blog_post" (${id}, "title" varchar(200) NOT NULL, "token" ${either('uuid', 'char(32)')} NOT NULL,
        "address" ${either('inet', 'char(39)')} NULL, "duration" ${either('interval', 'bigint')} NULL,
        "views" bigint ${either('', 'UNSIGNED')} NOT NULL CHECK ("views" >= 0), "price" numeric(8, 2) NULL,
        "data" ${either('jsonb', 'json')} NULL, "is_draft" bool NOT NULL);
      CREATE TABLE "blog_post_tags" (${id}, "post_id" bigint NOT NULL, "tag_id" bigint NOT NULL);
      ALTER TABLE "blog_post_tags" ADD CONSTRAINT "blog_post_tags_uniq" UNIQUE ("post_id", "tag_id");
      ${references('blog_post_tags', 'post_id', 'blog_post')}; ${references('blog_post_tags', 'tag_id', 'blog_tag')};
      INSERT INTO "django_migrations" VALUES (1, 'blog', '0001_initial', ${now});
      INSERT INTO "django_session" VALUES ('s1', 'data', ${now});
      INSERT INTO "blog_tag" VALUES (1, 'x');
      INSERT INTO "blog_post" VALUES
        (1, 'One', '0123456789abcdef0123456789abcdef', '192.0.2.1', ${either("'1 day 00:00:01.5'", '86401500000')}, 7, 9.99, '{"a": 1}', false),
        (2, 'Two', 'fedcba9876543210fedcba9876543210', NULL, NULL, 0, NULL, NULL, true);
      INSERT INTO "blog_post_tags" VALUES (1, 1, 1), (2, 2, 1)`,
    changes: [
      `DELETE FROM "blog_post_tags" WHERE "post_id" = 2; DELETE FROM "blog_post" WHERE "id" = 2; DELETE FROM "django_session"`,
      `ALTER TABLE "blog_post" ADD COLUMN "likes" integer DEFAULT 0 NOT NULL;
       ALTER TABLE "blog_post" ALTER COLUMN "likes" DROP DEFAULT;
       ALTER TABLE "blog_post" ${either('ALTER COLUMN "title" DROP NOT NULL', 'MODIFY "title" varchar(200) NULL')};
       INSERT INTO "django_migrations" VALUES (2, 'blog', '0002_likes', ${now})`,
      `UPDATE "blog_post" SET "title" = NULL`,
    ],
  }
}

export const FRAMEWORKS = { prisma, rails, django }
