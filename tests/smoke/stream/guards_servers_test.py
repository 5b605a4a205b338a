"""Guards and open routes in front of real Tomcat, Express and Flask, which each read paths in their
own way."""

import os
import pathlib
import random

import harness
import path_readings
from lab import PYTHON
from servers import wait_for_listener
from streams import HOST, StreamTest

SITES = 4
RESOURCES = [*path_readings.PRIVATE, *path_readings.PUBLIC]
TOMCAT = """<Server port="-1"><Service name="Catalina"><Connector address="{host}" port="9001"/>
<Engine name="Catalina" defaultHost="h"><Host name="h" autoDeploy="false">
<Context path="" docBase="{root}"><JarScanner scanClassPath="false"/></Context>
</Host></Engine></Service></Server>"""
SERVLET = """<web-app><servlet><servlet-name>files</servlet-name>
<servlet-class>org.apache.catalina.servlets.DefaultServlet</servlet-class></servlet>
<servlet-mapping><servlet-name>files</servlet-name><url-pattern>/</url-pattern></servlet-mapping>
</web-app>"""
EXPRESS = """const [module, host, root, ...paths] = process.argv.slice(1);
const express = require(module), app = express();
paths.forEach(path => app.get(path, (request, response) => response.send(`[[${path}]]`)));
app.use(express.static(root)).listen(9002, host);"""
FLASK = """import flask, sys
flask.Flask("site", static_folder=sys.argv[2], static_url_path="").run(sys.argv[1], 9003)"""


class RealServers(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.root = cls.lab.path("www")
        for path in RESOURCES:
            cls.write(cls.root + path, f"[[{path}]]")

    @staticmethod
    def write(path, text):
        pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(path).write_text(text, "ascii")

    def check(self, port, *command):
        server = self.here.start("server", *command)
        self.addCleanup(server.stop)
        wait_for_listener(self.here, server, port, seconds=120)
        for seed in range(SITES):
            with self.subTest(seed=seed):
                path_readings.check_site(self, random.Random(seed), port)

    def test_tomcat(self):
        base = self.lab.path("tomcat")
        self.write(f"{base}/conf/server.xml", TOMCAT.format(host=HOST, root=self.root))
        self.write(f"{base}/conf/web.xml", SERVLET)
        self.check(9001, "java", "-XX:TieredStopAtLevel=1", f"-Dcatalina.base={base}",
                   f"-Dcatalina.home={base}", "-cp", "/usr/share/tomcat10/lib/*:"
                   "/usr/share/tomcat10/bin/*", "org.apache.catalina.startup.Bootstrap", "start")

    def test_express(self):
        module = os.path.join(os.path.dirname(os.path.abspath(__file__)),
                              "express/node_modules/express")
        self.check(9002, "node", "-e", EXPRESS, module, HOST, self.root, *RESOURCES)

    def test_flask(self):
        self.check(9003, PYTHON, "-c", FLASK, HOST, self.root)


if __name__ == "__main__":
    harness.main()
