// moto, which simulates EC2 and STS, with varied instances in two accounts. It checks no signatures.

import assert from "node:assert/strict";
import { freeAddress, installed, Program } from "./scrapers.mjs";

export const REGION = "eu-west-1";
/** A role in another account than moto's default one. */
export const ROLE_ARN = "arn:aws:iam::210987654321:role/discovery";

export async function startMoto() {
  const address = await freeAddress("tcp");
  const url = `http://${address}`;
  const args = ["--host", "127.0.0.1", "--port", address.split(":")[1]];
  const program = new Program(installed("moto/bin/moto_server"), args, {
    env: { MOTO_EC2_LOAD_DEFAULT_AMIS: "false" },
  });
  await program.waitUntil("moto listens", () => program.output().includes("Running on"));

  /** Returns a function that gives the text of the response's first element of a name. */
  const call = async (action, fields, { service = "ec2", accessKey = "AKIDSETUP" } = {}) => {
    // moto takes the account, region and service from the credential's scope.
    const scope = `${accessKey}/20250101/${REGION}/${service}/aws4_request`;
    const response = await fetch(url, {
      method: "POST",
      headers: { authorization: `AWS4-HMAC-SHA256 Credential=${scope}, SignedHeaders=host, Signature=0` },
      body: new URLSearchParams({
        Action: action,
        Version: service === "ec2" ? "2016-11-15" : "2011-06-15",
        ...fields,
      }),
    });
    const xml = await response.text();
    assert.ok(response.ok, xml);
    return (name) => xml.match(new RegExp(`<${name}>([^<]*)`))[1];
  };
  const launch = async (tags, fields, options) => {
    const all = { ImageId: "ami-12345678", MinCount: 1, MaxCount: 1, InstanceType: "t3.micro", ...fields };
    all["TagSpecification.1.ResourceType"] = "instance";
    for (const [index, [key, value]] of Object.entries(tags).entries()) {
      all[`TagSpecification.1.Tag.${index + 1}.Key`] = key;
      all[`TagSpecification.1.Tag.${index + 1}.Value`] = value;
    }
    return (await call("RunInstances", all, options))("instanceId");
  };

  const vpc = (await call("CreateVpc", { CidrBlock: "10.3.0.0/16" }))("vpcId");
  const createSubnet = async (block) =>
    (await call("CreateSubnet", { VpcId: vpc, CidrBlock: block, AvailabilityZone: `${REGION}b` }))("subnetId");
  const ids = {
    web: await launch({ Name: "web", env: "prod", "team/größe": `R&D <"a"> 'b'`, empty: "" }),
    db: await launch({ Name: "db", env: "test & stage" }, { SubnetId: await createSubnet("10.3.1.0/24") }),
    spot: await launch({ Name: "spot" }, { "InstanceMarketOptions.MarketType": "spot", InstanceType: "m5.large" }),
    stopped: await launch({ Name: "stopped", env: "prod" }),
  };
  await call("StopInstances", { "InstanceId.1": ids.stopped });
  const secondInterface = await call("CreateNetworkInterface", { SubnetId: await createSubnet("10.3.2.0/24") });
  await call("AttachNetworkInterface", {
    InstanceId: ids.db,
    NetworkInterfaceId: secondInterface("networkInterfaceId"),
    DeviceIndex: 1,
  });

  const session = await call("AssumeRole", { RoleArn: ROLE_ARN, RoleSessionName: "setup" }, { service: "sts" });
  await launch({ Name: "other-account" }, {}, { accessKey: session("AccessKeyId") });
  return { url, ids, call, launch, stop: () => program.kill() };
}
