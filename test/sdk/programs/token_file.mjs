// Uses PAWL_TOKEN_FILE. token_file_test.go runs it.

import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { Misconfigured, NotAllowed, Pawl } from "pawl-client";
import { declared } from "./declared.cjs";

const register = (pawl) => pawl.action("node.job", { ...declared, perform: () => console.log("performed") });

async function work() {
  const pawl = new Pawl();
  register(pawl);
  pawl.worker();
  console.log("ready");
  await text(process.stdin);
  await pawl.close();
}

async function check() {
  const { PAWL_TOKEN_FILE: file, GOOD_TOKEN: good } = process.env;
  const status = async (job) => job.status("none", { user: "alice" });

  await assert.rejects(status(register(new Pawl())), Misconfigured);
  for (const content of ["", "two tokens", "x".repeat(2 ** 21)]) {
    writeFileSync(file, content);
    await assert.rejects(status(register(new Pawl())), Misconfigured);
  }
  writeFileSync(file, `\ufeff${good}`, "utf16le");
  await assert.rejects(status(register(new Pawl())), /Misconfigured.*UTF-16/);
  process.env.PAWL_TOKEN_FILE = "/dev/zero"; // it has no size, and never ends
  await assert.rejects(status(register(new Pawl())), Misconfigured);
  process.env.PAWL_TOKEN_FILE = file;

  const job = register(new Pawl());
  writeFileSync(file, "a-token-that-has-expired");
  await assert.rejects(status(job), NotAllowed);
  writeFileSync(file, `Bearer ${good}`);
  await assert.rejects(status(job), /NotAllowed.*PAWL_TOKEN_FILE must contain one token/);
  await status(register(new Pawl({ token: good })));
  process.env.PAWL_TOKEN = good;
  await status(register(new Pawl()));

  for (const content of [`${good}\r\n`, ""]) {
    writeFileSync(file, content);
    await status(job);
  }
  rmSync(file);
  await status(job);
}

await { work, check }[process.argv[2]]();
